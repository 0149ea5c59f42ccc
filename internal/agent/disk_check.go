package agent

import (
	"context"
	"time"

	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/upgrade"
	"github.com/etcdinit/etcdinit/seed"
)

// checkDisk runs the checks of a restart that need no peer. Damage changes the state of the directory,
// so that the decision table refuses it. An etcd that does not fit the data is an error.
func (a *agent) checkDisk(ctx context.Context) error {
	hasRun := a.disk == decision.DiskOurs || a.disk == decision.DiskUsed
	if !hasRun || a.RestartCheck == decision.CheckOff || a.verified == a.state {
		return nil
	}
	defer a.span("check")()
	state, err := a.dir.verify(a.state)
	if err != nil {
		return err
	}
	a.setState(state)
	a.verified = state
	if state.Kind != seed.Valid {
		return nil
	}
	return a.checkEtcdVersion(ctx)
}

// verifyLog returns the state unchanged if its log fits its database, and otherwise a broken state.
func verifyLog(state *seed.State) (*seed.State, error) {
	err := seed.CheckLog(state)
	if err == nil {
		return state, nil
	}
	// Verify reads the directory again and says whether the log is lost, which the advice depends on.
	again, err := seed.Verify(state.DataDir, state.WALDir, false)
	if again != nil {
		return again, nil
	}
	return nil, err
}

// checkEtcdVersion refuses an etcd that skips a minor or is too old for the data.
func (a *agent) checkEtcdVersion(ctx context.Context) error {
	if a.state.ClusterVersion == "" {
		return nil
	}
	version := a.etcdVersion(ctx)
	if m, ok := upgrade.UntestedWarning(version); ok {
		a.warnOf(m)
	}
	return upgrade.Check(upgrade.Etcd{Version: version, NextCompatible: a.Etcd.NextClusterVersionCompatible()}, a.state)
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
func CheckLocal(ctx context.Context, cfg Config, state *seed.State) error {
	a := newAgent(cfg)
	a.setState(state)
	a.warnOfExpiry()
	return a.checkEtcdVersion(ctx)
}
