package app

import (
	"fmt"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/start/agent"
)

func TestRemainingSteps(t *testing.T) {
	seeded := etcdconf.Handoff{Name: "a", AdvertisePeerURLs: []string{"http://a:2380"}, AdvertiseClientURLs: []string{"http://a:2379"}}
	stock := etcdconf.Handoff{Name: "a", InitialCluster: "a=http://a:2380,b=http://b:2380", Bootstraps: true}
	for _, tt := range []struct {
		name   string
		result agent.Result
		want   []string // nil if nothing is logged
		not    string
	}{
		{"--config-out", agent.Result{Handoff: seeded, ConfigOut: "out"}, nil, "needs"},
		{"--env-file", agent.Result{Handoff: seeded, EnvFile: "env"}, nil, "needs"},
		{"no handoff", agent.Result{Handoff: seeded}, []string{
			"--name: a", "--initial-advertise-peer-urls: http://a:2380", "--advertise-client-urls: http://a:2379",
			"--data-dir: /data", "--wal-dir: /wal", "--initial-cluster-state: existing", "for etcd only",
		}, "promote"},
		{"a stock bootstrap", agent.Result{Handoff: stock}, []string{"--initial-cluster-state: new", "--initial-cluster: a="}, "existing"},
		{"a join", agent.Result{ConfigOut: "out", Learner: true, Joined: true}, []string{"promote --wait --data-dir /data"}, "--name"},
		{"a learner that was added by hand", agent.Result{ConfigOut: "out", Learner: true}, []string{"--endpoints"}, "--data-dir"},
	} {
		core, logged := observer.New(zap.InfoLevel)
		logRemainingSteps(zap.New(core), &agent.Config{Etcd: &etcdconf.Config{DataDir: "/data", WALDir: "/wal"}}, &tt.result)
		var text strings.Builder
		for _, entry := range logged.All() {
			fmt.Fprintln(&text, entry.Message, entry.ContextMap())
		}
		for _, want := range tt.want {
			if !strings.Contains(text.String(), want) {
				t.Errorf("%s: the log lacks %q: %s", tt.name, want, &text)
			}
		}
		if strings.Contains(text.String(), tt.not) {
			t.Errorf("%s: the log has %q: %s", tt.name, tt.not, &text)
		}
	}
}
