package fixcmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
)

func TestWithList(t *testing.T) {
	t.Parallel()
	const old, list = "a=http://a:1", "a=http://a:1,b=http://[::1]:1"
	exec := EtcdStart{Exec: true}
	for _, tt := range []struct {
		line string
		run  Invocation
		want string
	}{
		{
			"etcdinit exec -- etcd --initial-cluster=" + old,
			Invocation{EtcdStart: exec},
			"etcdinit exec -- etcd '--initial-cluster=" + list + "' &",
		},
		{"etcdinit exec -- etcd -initial-cluster " + old, Invocation{EtcdStart: exec}, "etcdinit exec -- etcd -initial-cluster '" + list + "' &"},
		{"etcdinit init --initial-cluster " + old, Invocation{}, "etcdinit init --initial-cluster '" + list + "'"},
		{"etcdinit init", Invocation{Environ: []string{"ETCD_INITIAL_CLUSTER=" + old}}, "env ETCD_INITIAL_CLUSTER='" + list + "' etcdinit init"},
		{
			"etcdinit init --initial-cluster " + old,
			Invocation{EtcdStart: EtcdStart{EnvFile: "/env", Flags: []etcdconf.Flag{{Name: "initial-cluster", Value: old}}}},
			"etcdinit init --initial-cluster '" + list + "'\nenv ETCD_INITIAL_CLUSTER='" + list + "' sh -c 'set -a; . /env; exec etcd' &",
		},
		{"etcdinit exec -- etcd --config-file /etc/etcd/etcd.yaml", Invocation{EtcdStart: exec}, ""},
		{"etcdinit init --initial-cluster-token " + old, Invocation{}, ""},
		{"etcdinit init --initial-cluster " + old, Invocation{Unit: "etcd"}, ""},
		{"etcdinit init --initial-cluster " + old, Invocation{Container: true}, ""},
	} {
		tt.run.Args = strings.Fields(tt.line)
		got, ok := tt.run.Start().WithList(old, list)
		if ok != (tt.want != "") || strings.Join(got.Run, "\n") != tt.want {
			t.Errorf("%s: got %q, want %q", tt.line, got.Run, tt.want)
		}
	}
}

// TestWithVersion checks that a new list keeps the version and the settings, and that a unit gets no version.
func TestWithVersion(t *testing.T) {
	t.Parallel()
	run := Invocation{Args: []string{"etcdinit", "init", "--initial-cluster=old"}}
	join := Setting{"if-running", "join"}
	got, ok := Commands{Join: run.Start(join)}.WithVersion().Join.WithList("old", "new")
	if !ok || !strings.HasPrefix(got.Run[0], "ETCDINIT_ETCD_VERSION=") || !strings.HasSuffix(got.Run[0], "=new --if-running=join") {
		t.Errorf("in a shell: %q", got.Run)
	}
	run.Unit = "etcd"
	for _, start := range []Start{run.Start(), run.Start(join)} {
		if got := (Commands{Join: start}).WithVersion().Join; !slices.Equal(got.Run, start.Run) {
			t.Errorf("in a unit: %q", got.Run)
		}
	}
}

func TestStatedVersionReplacesAnUnreadableOne(t *testing.T) {
	run := Invocation{
		Args:    []string{"etcdinit", "init", "--etcd-version", "latest", "--size=3", "--etcd-version=latest"},
		Environ: []string{"ETCDINIT_ETCD_VERSION=latest"},
	}
	got := Commands{Join: run.Start(Setting{"if-running", "join"})}.WithVersion().Join.Run[0]
	if !strings.HasSuffix(got, `')" etcdinit init --size=3 --if-running=join`) {
		t.Errorf("got %s", got)
	}
}
