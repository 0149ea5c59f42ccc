package app

import (
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/etcdinit/etcdinit/internal/app/settings"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// TestApplicable checks which variables of the host's file a manual run inherits.
func TestApplicable(t *testing.T) {
	for _, tt := range []struct {
		name, command string
		args, environ []string
		kept, dropped []string
	}{
		{
			name: "nothing is discarded or skipped", command: "defrag", kept: []string{"ETCDINIT_MIN_FREE", "ETCDINIT_PASSWORD_FILE"},
			dropped: []string{"ETCDINIT_COMPACT", "ETCDINIT_NO_DISK_CHECK", "ETCDINIT_KEEP", "ETCDINIT_KEEP_FOR", "ETCDINIT_MIN_AGE"},
		},
		{name: "the file's AWS key", command: "snapshot save", kept: []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_PROFILE"}},
		{
			name: "the caller's AWS key", command: "snapshot save", environ: []string{"AWS_ACCESS_KEY_ID=id"},
			kept: []string{"AWS_REGION"}, dropped: []string{"AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_PROFILE"},
		},
		{
			name: "the caller's AWS profile", command: "snapshot save", environ: []string{"AWS_PROFILE=mine"},
			dropped: []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"},
		},
		{
			name: "a rescue never logs in", command: "rescue", kept: []string{"ETCDINIT_CERT"},
			dropped: []string{"ETCDINIT_USER", "ETCDCTL_USER", "ETCDINIT_PASSWORD", "ETCDINIT_PASSWORD_FILE", "ETCDINIT_ENDPOINTS"},
		},
		{name: "the file's endpoints", command: "promote", kept: []string{"ETCDINIT_ENDPOINTS", "ETCDCTL_ENDPOINTS"}},
		{name: "the caller's endpoints", command: "promote", args: []string{"--endpoints=a:1"}, dropped: []string{"ETCDINIT_ENDPOINTS"}},
	} {
		file := strings.Join(slices.Concat(tt.kept, tt.dropped), "=value\n") + "=value\n"
		a := &app{Environ: tt.environ, ConfigDir: t.TempDir()}
		writeFiles(t, a.ConfigDir, map[string]string{settings.EnvFile: file})
		var got []string
		runInstead(t, a, tt.command, tt.args, func(*cli.Context) error {
			for _, v := range a.settings.FromHost {
				got = append(got, v.Variable)
			}
			return nil
		})
		if want := slices.Sorted(slices.Values(tt.kept)); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, want)
		}
	}
}

func TestEndpointsInTheHostsFile(t *testing.T) {
	members, _ := startCluster(t, 1, func(*embed.Config) {})
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{
		"etcd.yaml":    "listen-client-urls: " + freeURL(t)[0].String() + "\n",
		"etcdinit.env": "ETCDINIT_ENDPOINTS=" + freeURL(t)[0].String() + "," + members[0].endpoint() + "\n",
	})
	runWith(t, dir, nil, exit.Done, "1 of 1 voters are healthy", "members")
}
