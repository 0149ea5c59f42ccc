package app

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/ownprocess"
)

func TestRefusingSourceStopsAllButASaveOnAMember(t *testing.T) {
	if ownprocess.Delegate(t) {
		return
	}
	members, _ := startCluster(t, 1, func(*embed.Config) {})
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer registry.Close()
	clientURL := members[0].ListenClientUrls[0].String()
	node := []string{"--listen-client-urls", clientURL, "--listen-peer-urls", members[0].ListenPeerUrls[0].String(), "--data-dir"}
	withData := slices.Concat(node, []string{members[0].Dir})
	withoutData := slices.Concat(node, []string{t.TempDir()})
	save := []string{"snapshot", "save", t.TempDir()}
	run := func(want exit.Status, command, flags []string) string {
		return runOn(t, t.TempDir(), want, slices.Concat(command, flags, []string{"--size=1", "--discovery", registry.URL})...)
	}

	out := run(exit.Done, save, withData)
	assert.Contains(t, out, "saved ")
	assert.Contains(t, out, "401 Unauthorized")
	assert.Contains(t, run(exit.Done, save, slices.Concat(withData, []string{"--endpoints", clientURL})), "401 Unauthorized")

	assert.Contains(t, run(exit.Config, save, withoutData), "401 Unauthorized")
	assert.Contains(t, run(exit.Config, save, []string{"--endpoints", clientURL}), "401 Unauthorized")
	for _, command := range [][]string{{"defrag"}, {"members", "remove", "--down-to=1"}, {"auth", "enable", "--password=secret"}} {
		assert.Contains(t, run(exit.Config, command, withData), "401 Unauthorized", command)
	}
}
