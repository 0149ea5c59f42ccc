package agent

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/fsaccess"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/seed"
)

// otherDataDirs returns the parent and the subdirectories of the data directory that are an etcd's data
// directory themselves. The default cluster of a package is left out if the restored cluster has several
// members. With one member, it may be that very cluster.
func otherDataDirs(s *seed.State, members int) []string {
	var dirs []string
	// A database in the parent that is in use, or that this user cannot read, is another etcd's.
	if parent := filepath.Dir(s.DataDir); parent != s.DataDir && fsaccess.Idle(databaseIn(parent)) {
		dirs = append(dirs, parent)
	}
	for _, dir := range s.Foreign {
		name := filepath.Base(dir)
		movedAside := strings.HasPrefix(name, "etcdinit-") || strings.HasPrefix(name, "member.")
		if filepath.Dir(dir) == s.DataDir && !movedAside && hasDatabase(dir) {
			dirs = append(dirs, dir)
		}
	}
	return slices.DeleteFunc(dirs, func(dir string) bool { return members > 1 && hasPackageDefault(dir) })
}

func databaseIn(dir string) string { return filepath.Join(dir, "member", "snap", "db") }

func hasDatabase(dir string) bool {
	_, err := os.Stat(databaseIn(dir))
	return err == nil
}

func hasPackageDefault(dir string) bool {
	state, err := seed.Inspect(dir, "")
	return err == nil && state.PackageDefault && slices.Contains(state.Members[0].PeerURLs, etcdconf.DefaultPeerURL)
}

// dirsBlockingRestore returns the data that keeps this node from beginning its restore. With
// --restore-allow-empty, that is known only once a snapshot was found.
func (a *agent) dirsBlockingRestore() []string {
	if a.Restore == nil || a.isRecovery() || !a.disk.Empty() || a.plan == nil || a.restore.MayStartEmpty() {
		return nil
	}
	return otherDataDirs(a.state, len(a.plan.Members))
}
