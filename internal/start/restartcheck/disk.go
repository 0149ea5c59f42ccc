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
// "" if it is unknown.
func CheckEtcd(etcd *etcdconf.Config, version string, state *seed.State, warn func(exit.Message)) error {
	if state.DatabaseAhead > 0 {
		warn(diagnosis.DatabaseAhead(state))
	}
	return upgrade.Check(upgrade.Etcd{
		Version: version, NextCompatible: etcd.NextClusterVersionCompatible(), SkipsV2Check: etcd.SkipsV2Check(),
	}, state)
}

// warnOfOldPeers warns of each member whose release is too old for an upgrade to this node's etcd.
func (r run) warnOfOldPeers(peers []verdict.Peer) {
	for _, p := range peers {
		m, ok := upgrade.PatchWarning(r.EtcdVersion, p.Name, p.Answer.Version)
		if ok && p.Answer.ClusterID == r.State.ClusterID.String() {
			r.Warn(m)
		}
	}
}

// WarnOfExpiry warns of each of this member's certificates that has expired or soon will.
func WarnOfExpiry(etcd *etcdconf.Config, warn func(exit.Message)) {
	for _, c := range etcd.Certificates() {
		if m, ok := c.ExpiryWarning(time.Now()); ok {
			warn(m)
		}
	}
}
