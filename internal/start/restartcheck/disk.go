package restartcheck

import (
	"time"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/diagnosis"
	"github.com/etcdinit/etcdinit/internal/start/upgrade"
	"github.com/etcdinit/etcdinit/internal/start/verdict"
	"github.com/etcdinit/etcdinit/seed"
)

// CheckEtcd refuses an etcd that cannot run on valid data. state comes from seed.Check, and version is
// "" if it is unknown. typed is upgrade.Etcd's VersionTyped.
func CheckEtcd(etcd *etcdconf.Config, version string, typed bool, state *seed.State) (warnings []exit.Message, err error) {
	if state.DatabaseAhead > 0 {
		warnings = append(warnings, diagnosis.DatabaseAhead(state))
	}
	stale, err := upgrade.Check(upgrade.Etcd{
		Version: version, VersionTyped: typed, NextCompatible: etcd.NextClusterVersionCompatible(), SkipsV2Check: etcd.SkipsV2Check(),
	}, state)
	return append(warnings, stale...), err
}

// oldPeerWarnings returns a warning for each member whose release is too old for an upgrade to this node's etcd.
func (n Node) oldPeerWarnings(peers []verdict.Peer) (warnings []exit.Message) {
	for _, p := range peers {
		m, ok := upgrade.PatchWarning(n.EtcdVersion, p.Name, p.Answer.Version)
		if ok && p.Answer.ClusterID == n.State.ClusterID.String() {
			warnings = append(warnings, m)
		}
	}
	return warnings
}

// CertExpiryWarnings returns a warning for each of this member's certificates that has expired or soon will.
func CertExpiryWarnings(etcd *etcdconf.Config) (warnings []exit.Message) {
	for _, c := range etcd.Certificates() {
		if m, ok := c.ExpiryWarning(time.Now()); ok {
			warnings = append(warnings, m)
		}
	}
	return warnings
}
