package fixcmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
)

// TestVariables: variables that a human's shell lacks are set again, without passwords.
func TestVariables(t *testing.T) {
	run := Invocation{Environ: []string{"PATH=/bin", "ETCDINIT_SIZE=3", "ETCD_ROOT_PASSWORD=secret", "ETCD_DATA_DIR=/my data"}}
	if got := strings.Join(run.variables(), " "); got != "env ETCDINIT_SIZE=3 ETCD_DATA_DIR='/my data'" {
		t.Errorf("got %s", got)
	}
	flags := []etcdconf.Flag{{Name: "data-dir", Value: "/flag"}, {Name: "wal-dir", Value: "/wal"}}
	if got := strings.Join(run.variables(flags...), " "); got != "env ETCDINIT_SIZE=3 ETCD_DATA_DIR=/flag ETCD_WAL_DIR=/wal" {
		t.Errorf("with flags: %s", got)
	}
	if got := (Invocation{}).variables(); got != nil {
		t.Errorf("got %q", got)
	}
}

// TestSecretURLs: a signed URL is in no command that is printed, logged or reported.
func TestSecretURLs(t *testing.T) {
	const signed, plain = "https://backup.example.org/etcd.db?signature=secret", "https://backup.example.org/etcd.db"
	for _, tt := range []struct {
		args []string
		want string
	}{
		{
			[]string{"etcdinit", "init", "--restore-snapshot", signed, "--size", "3"},
			`etcdinit init --restore-snapshot "${ETCDINIT_RESTORE_SNAPSHOT:?set it to the value of this run}" --size 3`,
		},
		{
			[]string{"etcdinit", "init", "--restore-snapshot=" + signed},
			`etcdinit init --restore-snapshot="${ETCDINIT_RESTORE_SNAPSHOT:?set it to the value of this run}"`,
		},
		{
			[]string{"etcdinit", "init", "--discovery=http://user:secret@registry/peers"},
			`etcdinit init --discovery="${ETCDINIT_DISCOVERY:?set it to the value of this run}"`,
		},
		{
			[]string{"--user", "root:pw", "--password=pw"},
			"--user " + reference("ETCDINIT_USER") + " --password=" + reference("ETCDINIT_PASSWORD"),
		},
		{
			[]string{"--", "etcd", "--discovery-password", "pw"},
			"-- etcd --discovery-password " + reference("SECRET_DISCOVERY_PASSWORD"),
		},
		{
			[]string{"etcdinit", "init", "--restore-snapshot=" + plain, "--discovery=exec:a?b=c"},
			"etcdinit init --restore-snapshot=" + plain + " '--discovery=exec:a?b=c'",
		},
	} {
		if got := strings.Join(quote(tt.args), " "); got != tt.want {
			t.Errorf("%s, want %s", got, tt.want)
		}
	}
	run := Invocation{Environ: []string{"ETCDINIT_SIZE=3", "ETCDINIT_RESTORE_SNAPSHOT=" + signed}}
	want := "env ETCDINIT_RESTORE_SNAPSHOT=" + reference("ETCDINIT_RESTORE_SNAPSHOT") + " ETCDINIT_SIZE=3"
	if got := strings.Join(run.variables(), " "); got != want {
		t.Errorf("got %s", got)
	}
}

func TestWithSettings(t *testing.T) {
	join := Setting{"if-running", "join"}
	for _, tt := range []struct {
		line      string
		arguments int
		want      string
	}{
		{"etcdinit init --if-running=refuse", 0, "etcdinit init --if-running=refuse --if-running=join"},
		{"etcdinit exec --size 3 -- etcd --name a", 3, "etcdinit exec --size 3 --if-running=join -- etcd --name a"},
		{"etcdinit exec etcd", 1, "etcdinit exec --if-running=join etcd"},
	} {
		run := Invocation{Args: strings.Fields(tt.line), Positional: tt.arguments}
		if got := strings.Join(run.Words(join), " "); got != tt.want {
			t.Errorf("got %s, want %s", got, tt.want)
		}
	}
}

// TestUnitStart: the setting is taken away only after the promotion, when the unit has read it.
func TestUnitStart(t *testing.T) {
	c := Commands{Etcd: &etcdconf.Config{File: "/etcd.yaml"}, Exec: true}
	want := []string{
		"systemctl set-environment ETCDINIT_IF_RUNNING=join && systemctl restart --no-block etcd.service",
		"etcdinit promote --wait --config-file /etcd.yaml",
		"systemctl unset-environment ETCDINIT_IF_RUNNING",
	}
	if got := c.Enter(Invocation{Unit: "etcd.service"}.Start(Setting{"if-running", "join"})); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
