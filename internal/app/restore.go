package app

import (
	"encoding/hex"
	"fmt"
	"math"
	"strings"

	"github.com/urfave/cli/v2"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/agent"
	"github.com/etcdinit/etcdinit/internal/snapshot"
	"github.com/etcdinit/etcdinit/seed"
)

// restoreConfig reads the settings of a restore.
func (a *app) restoreConfig(c *cli.Context, cfg *agent.Config) error {
	place := c.String("restore-snapshot")
	if place == "" {
		for _, name := range []string{"restore-sha256", "restore-skip-hash-check", "restore-bump-revision"} {
			if a.onCommandLine(name) {
				return usage(fmt.Errorf("--%s is only for a restore, but there is no --restore-snapshot", name))
			}
		}
		return nil
	}
	source, err := snapshot.Parse(place)
	if err != nil {
		return usage(err)
	}
	a.snapshot = source.Name
	sum := strings.ToLower(c.String("restore-sha256"))
	if raw, err := hex.DecodeString(sum); sum != "" && (err != nil || len(raw) != 32) {
		return usageWithHints("--restore-sha256 is not a SHA-256 sum", "give the 64 hexadecimal digits that sha256sum prints for the snapshot")
	}
	if bump := c.Uint64("restore-bump-revision"); bump > math.MaxInt64/2 {
		return usage(fmt.Errorf("--restore-bump-revision %d: etcd's revisions end at %d", bump, int64(math.MaxInt64)))
	}
	if cfg.Quorum == agent.QuorumNone {
		return usageWithHints("--restore-snapshot is unsafe with --bootstrap-quorum=none",
			"remove --bootstrap-quorum: with none, old members could get the same cluster ID and join the new cluster")
	}
	source.OnRetry = func(err error) error {
		a.log.Warn("asking for the snapshot again", zap.Error(err))
		return nil
	}
	cfg.Restore = &agent.Restore{
		Source: agent.FromSnapshot(seed.Snapshot{
			Name: source.Name, Open: source.Open, SHA256: sum, Unchecked: c.Bool("restore-skip-hash-check"),
		}),
		Bump: c.Uint64("restore-bump-revision"),
	}
	return nil
}

// onCommandLine reports whether a flag was typed, and does not come from a variable that may
// be set for all nodes.
func (a *app) onCommandLine(name string) bool {
	for _, arg := range a.args {
		if arg == "--" {
			return false
		}
		if flagName(arg) == name {
			return true
		}
	}
	return false
}
