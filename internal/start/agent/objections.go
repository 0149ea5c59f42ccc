package agent

import (
	"slices"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/seed"
)

// checkObjections decides what the mistakes in etcd's configuration mean for the directory as it is.
// For a member with data, all are warnings. Before a seed is written or released, those that may hide
// the data or the cluster are refused, and so are those with which etcd would not start. The
// severities ascend from Harmless over Tolerated and Misleading to Fatal.
func (a *agent) checkObjections() error {
	switch a.disk {
	case decision.DiskEmpty, decision.DiskPrepared, decision.DiskPending, decision.DiskPendingNoRoster, decision.DiskJoining:
		if err := a.Etcd.Objections.RefusalAtLeast(etcdconf.Misleading); err != nil {
			return err
		}
	default: // The other disks only get the warnings below.
	}
	for _, objection := range a.Etcd.Objections {
		a.warnOf(objection.Warning())
	}
	return nil
}

// CheckIgnoredDataDir refuses the start on an empty data directory if the directory that etcd ignores
// in ETCD_DATA_DIR has data.
func CheckIgnoredDataDir(etcd *etcdconf.Config) error {
	if etcd.IgnoredDataDir == "" {
		return nil
	}
	if found, err := hasData(etcd.IgnoredDataDir); err != nil || !found {
		return err
	}
	return &exit.Error{
		Status: exit.Config, Reason: exit.ReasonConfiguration,
		Msg: "the data directory is empty, but the one in ETCD_DATA_DIR has data",
		Details: []string{
			exit.Detail("data directory", etcd.DataDir), exit.Detail("ETCD_DATA_DIR", etcd.IgnoredDataDir),
		},
		Note: "With a configuration file, etcd ignores the variable.",
		Hints: []string{
			"if that is this member's data, set data-dir in " + etcd.File + " to it",
			"otherwise move that directory away, or unset the variable",
		},
	}
}

// hasData reports whether a directory has an etcd's files, other than a package's default cluster.
// It fails only if a read has failed, which leaves the answer unknown.
func hasData(dir string) (bool, error) {
	state, err := seed.Inspect(dir, "" /* walDir */)
	if exit.IsFailedRead(err) {
		return false, err
	}
	if err != nil {
		return exit.IsSeed(err, seed.Busy), nil // A directory that is in use counts as data.
	}
	// PackageDefault means the cluster of one that a distribution's package starts on localhost.
	if state.PackageDefault && slices.Contains(state.Members[0].PeerURLs, etcdconf.DefaultPeerURL) {
		return false, nil
	}
	return state.Kind != seed.Empty, nil
}

// checkObjectionsBefore refuses a step for which the configuration must have fewer mistakes than the
// directory alone requires. A new, empty cluster tolerates none, because they are cheapest to fix now.
func (a *agent) checkObjectionsBefore(out decision.Outcome) error {
	switch {
	case a.startsEmptyCluster(out):
		return a.Etcd.Objections.RefusalAtLeast(etcdconf.Tolerated)
	case out.Step == decision.StepSetAside: // the data must not be moved for a join that is then refused
		return a.Etcd.Objections.RefusalAtLeast(etcdconf.Misleading)
	}
	return nil
}

// startsEmptyCluster reports whether a decision leads to a new cluster without a snapshot. A node that
// is set up neither to join nor to restore gets there as soon as it has found no running cluster.
func (a *agent) startsEmptyCluster(out decision.Outcome) bool {
	if out.Rule == decision.RuleWaitForPeers { // No running cluster was found, but some peers are not ready.
		return !a.mayJoin() && a.Restore == nil
	}
	bootstraps := out.Step == decision.StepPrepare || startsCluster(out.Step)
	return bootstraps && a.plan.Restored == nil
}
