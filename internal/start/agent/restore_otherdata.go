package agent

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/seed"
)

// otherData returns the subdirectories of the data directory that are an etcd's data directory themselves.
// What etcdinit or its printed commands have moved aside is left out. So is the default cluster of a
// package, if the restored cluster has several members. With one member, it may be that very cluster.
func otherData(s *seed.State, members int) []string {
	return slices.DeleteFunc(slices.Clone(s.Foreign), func(dir string) bool {
		name := filepath.Base(dir)
		if filepath.Dir(dir) != s.DataDir || strings.HasPrefix(name, "etcdinit-") || strings.HasPrefix(name, "member.") {
			return true
		}
		if _, err := os.Stat(filepath.Join(dir, "member", "snap", "db")); err != nil {
			return true
		}
		return members > 1 && hasPackageDefault(dir)
	})
}

func hasPackageDefault(dir string) bool {
	state, err := seed.Inspect(dir, "")
	return err == nil && state.PackageDefault && slices.Contains(state.Members[0].PeerURLs, etcdconf.DefaultPeerURL)
}

// dataBesideRestore returns the data that keeps this node from beginning its restore. With
// --restore-allow-empty, that is known only once a snapshot was found.
func (a *agent) dataBesideRestore() []string {
	if a.Restore == nil || a.recovers() || !a.disk.Empty() || a.plan == nil || a.restore.MayStartEmpty() {
		return nil
	}
	return otherData(a.state, len(a.plan.Members))
}
