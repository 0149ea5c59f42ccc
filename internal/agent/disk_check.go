package agent

import (
	"time"

	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/diagnosis"
	"github.com/etcdinit/etcdinit/internal/restart"
	"github.com/etcdinit/etcdinit/internal/upgrade"
	"github.com/etcdinit/etcdinit/seed"
)

// checkDisk runs the checks of a restart that need no peer. Damage changes the state of the directory,
// so that the decision table refuses it. An etcd that does not fit the data is an error.
func (a *agent) checkDisk() error {
	hasRun := a.disk == decision.DiskOurs || a.disk == decision.DiskUsed
	if !hasRun || a.RestartCheck == decision.CheckOff || a.verified == a.state {
		return nil
	}
	defer a.span("check")()
	state, err := a.dir.check(a.state, seed.CheckOptions{EtcdVersion: a.EtcdVersion})
	if err != nil {
		return err
	}
	a.setState(state)
	a.verified = state
	if state.Kind != seed.Valid {
		return nil
	}
	return a.checkEtcdVersion()
}

// checkEtcdVersion refuses an etcd that cannot run on the data.
func (a *agent) checkEtcdVersion() error {
	if a.state.DatabaseAhead > 0 {
		a.warnOf(diagnosis.DatabaseAhead(a.state))
	}
	if m, ok := upgrade.UntestedWarning(a.EtcdVersion); ok {
		a.warnOf(m)
	}
	return upgrade.Check(upgrade.Etcd{
		Version: a.EtcdVersion, NextCompatible: a.Etcd.NextClusterVersionCompatible(), SkipsV2Check: a.Etcd.SkipsV2Check(),
	}, a.state)
}

// warnOfOldPeers warns of each member whose release is too old for an upgrade to this node's etcd.
func (a *agent) warnOfOldPeers(peers []restart.Peer) {
	for _, p := range peers {
		m, ok := upgrade.PatchWarning(a.EtcdVersion, p.Name, p.Answer.Version)
		if ok && p.Answer.ClusterID == a.state.ClusterID.String() {
			a.warnOf(m)
		}
	}
}

// warnOfExpiry warns of each of this member's certificates that has expired or soon will.
func (a *agent) warnOfExpiry() {
	if a.RestartCheck == decision.CheckOff {
		return
	}
	for _, c := range a.Etcd.Certificates() {
		if m, ok := c.ExpiryWarning(time.Now()); ok {
			a.warnOf(m)
		}
	}
}

// CheckLocal checks the certificates and the etcd version of a valid directory, as a restart does.
func CheckLocal(cfg Config, state *seed.State) error {
	a := newAgent(cfg)
	a.setState(state)
	a.warnOfExpiry()
	return a.checkEtcdVersion()
}
