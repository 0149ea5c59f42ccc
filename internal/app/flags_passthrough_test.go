package app

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/lengthy"
)

func TestCommandsAcceptEveryFlagOfEtcd(t *testing.T) {
	lengthy.LeaveToCI(t)
	table, err := os.ReadFile("../etcd/etcdconf/keys.txt")
	require.NoError(t, err)
	var args []string
	for line := range strings.Lines(string(table)) {
		words := strings.Fields(line)
		name, kind := words[0], words[1]
		switch {
		case words[2] == "-": // Only the configuration file has this key.
		case kind == "bool":
			args = append(args, "--"+name, "-"+name+"=0")
		default:
			args = append(args, "--"+name, "1", "-"+name+"=1")
		}
	}
	for name, cmd := range everyCommand(new(app).commands()) {
		if findFlag(cmd.flags, "config-file") == nil || cmd.wrapsCommand {
			continue
		}
		line := slices.Concat([]string{"etcdinit"}, strings.Fields(name), args)
		var out bytes.Buffer
		status := Run(t.Context(), append(line, "--help"), IO{Out: &out, Err: &out})
		if status != exit.Done || !strings.Contains(out.String(), "USAGE:") {
			t.Errorf("%s: status %d:\n%s", name, status, &out)
		}
		out.Reset()
		status = Run(t.Context(), append(line, "--snapshot-cuont=1", "--help"), IO{Out: &out, Err: &out})
		if status != exit.Config || !strings.Contains(out.String(), "did you mean --snapshot-count?") {
			t.Errorf("%s with a misspelt flag: status %d:\n%s", name, status, &out)
		}
	}
}

func TestOurVariableForAFlagOfEtcdIsToldTheFlag(t *testing.T) {
	var out bytes.Buffer
	args := []string{"etcdinit", "init", "--dry-run", "--data-dir", t.TempDir()}
	Run(t.Context(), args, IO{Out: &out, Err: &out, Environ: []string{"ETCDINIT_SNAPSHOT_COUNT=100"}})
	if !strings.Contains(out.String(), "give the flag --snapshot-count instead") {
		t.Errorf("no hint that names the flag:\n%s", &out)
	}
}
