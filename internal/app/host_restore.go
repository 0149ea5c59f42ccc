package app

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/base/envfile"
	"github.com/etcdinit/etcdinit/internal/base/smallfile"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

const restoreVariable = "ETCDINIT_RESTORE_SNAPSHOT"

// hostFileTime is how long a start waits for the host's file, which it does not need.
const hostFileTime = 500 * time.Millisecond

// missedRestore returns an error if the host's file names a restore that this run has not got. init and
// exec take no setting from that file, because a host may run two etcds. An explicitly empty setting
// states that this etcd has no restore. A file that cannot be read names none.
func (a *app) missedRestore(c *cli.Context) error {
	explicit := a.onCommandLine("restore-snapshot") || slices.Contains(a.Environ, restoreVariable+"=")
	if a.ConfigDir == "" || explicit || c.String("restore-snapshot") != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.Context, hostFileTime)
	defer cancel()
	path := filepath.Join(a.ConfigDir, hostEnvFile)
	if !setsVariable(ctx, path, restoreVariable) {
		return nil
	}
	return &exit.Error{
		Status: exit.Config, Reason: exit.ReasonConfiguration,
		Msg:  path + " names a restore, but this run has not got that setting",
		Note: "etcdinit " + c.Command.Name + " does not load that file. Without the setting, the loss of all disks is not followed by a restore.",
		Hints: []string{
			"add EnvironmentFile=-" + path + " to etcd's unit, or set " + restoreVariable + " for this run",
			"if the snapshots are those of another etcd on this host, set " + restoreVariable + "= (empty) for this run",
		},
	}
}

// setsVariable reports whether an environment file can be read and gives a variable a value.
func setsVariable(ctx context.Context, path, name string) bool {
	data, err := smallfile.ReadWithin(ctx, path, smallfile.Limit)
	if err != nil {
		return false
	}
	file, err := envfile.Parse(data)
	return err == nil && file.Variables[name] != ""
}
