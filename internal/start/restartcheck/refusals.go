package restartcheck

import (
	"errors"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/panics"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// MayStopRestart reports whether err may keep a member with data from starting. Any other error must become a
// warning.
func MayStopRestart(err error) bool {
	_, listed := allowedRefusals()[exit.ReasonOf(err)]
	return listed
}

// FailureWarning is the warning for an error that does not stop a restart. what is the thing that has failed.
func FailureWarning(what string, err error) exit.Message {
	m := exit.Message{Msg: what + ", which does not stop a member with data", Details: []string{err.Error()}}
	if bug, ok := errors.AsType[*panics.Error](err); ok {
		m.Details = append(m.Details, strings.Split(strings.ReplaceAll(bug.Stack, "\t", "  "), "\n")...)
		m.Hints = []string{"please report this bug with all of these lines"}
	}
	return m
}

// allowedRefusals returns the only reasons that may stop a member with data, each with its exit statuses. Only tests
// read the statuses.
//
// If stock etcd would start from the disk and serve correctly, etcdinit must start it too. Where stock etcd would
// start, a reason's comment therefore describes the failure that the refusal prevents.
func allowedRefusals() map[exit.Reason][]exit.Status {
	return map[exit.Reason][]exit.Status{
		// etcd cannot open the data. Or the member has forgotten votes or acknowledged entries, and can elect a leader
		// that lacks acknowledged writes. Or the log and the database belong to different members.
		exit.ReasonDamaged: {exit.Damaged},
		// The log or the database is on a volume that is not mounted. The member would start empty under its old ID.
		exit.ReasonMisplaced: {exit.Damaged},
		// A power cut has undone the installation of the leader's database. The member would serve reads although it
		// is missing keys.
		exit.ReasonSnapshotNotInstalled: {exit.Damaged},
		// An upgrade that skips a minor version can permanently crash the older members.
		exit.ReasonEtcdTooNew: {exit.Config},
		exit.ReasonEtcdTooOld: {exit.Config},
		// etcd 3.6 cannot start if the data contains v2 API keys.
		exit.ReasonV2Keys: {exit.Config},
		// Each node would serve its own single-member cluster.
		exit.ReasonPackageDefault: {exit.Foreign},
		// The name and URLs are not in the data, so etcd would publish its defaults.
		exit.ReasonUnnamed: {exit.Foreign},
		// The member would run in a cluster that the other nodes have abandoned.
		exit.ReasonRebirthUnfinished: {exit.Unsafe},

		// A member would run at an address where peers and clients expect a different member. Its own node may start
		// it a second time.
		exit.ReasonForeignData: {exit.Disagree, exit.Foreign},
		// The member would run under a peer URL that differs from the discovered one.
		exit.ReasonForeignSeed:   {exit.Foreign},
		exit.ReasonAddressStored: {exit.Foreign},
		// Peer TLS was enabled or disabled without an update of the member's peer URL. The member can still connect to
		// its peers, so it becomes ready, and a rollout loses the quorum when the last member makes the same change.
		exit.ReasonPeerScheme: {exit.Config, exit.Disagree},

		// Two processes would vote under one ID.
		exit.ReasonDiskCopied: {exit.Foreign},
		// The member has forgotten all votes and entries.
		exit.ReasonDiskRolledBack: {exit.Unsafe},
		// Old disks would form a second cluster behind the same names, and accept writes.
		exit.ReasonClusterReplaced: {exit.Foreign},
		// The member was removed, or a peer reports it as removed, so etcd would exit.
		exit.ReasonRemoved:            {exit.Foreign},
		exit.ReasonRemovalUnconfirmed: {exit.Disagree},
		exit.ReasonRejoinPending:      {exit.Disagree},

		// Another process uses the data directory.
		exit.ReasonInUse:            {exit.Busy},
		exit.ReasonChangedMeanwhile: {exit.Busy},
		// The data directory cannot be read, or a change that the start needs cannot be written.
		exit.ReasonPermission:  {exit.Write},
		exit.ReasonReadOnly:    {exit.Write},
		exit.ReasonWriteFailed: {exit.Write},

		// --listen-self cannot find its address, or cannot pass its URLs to etcd, so etcd would serve on every network.
		exit.ReasonListenAddressAbsent: {exit.Disagree},
		exit.ReasonListenSelfIgnored:   {exit.Config},
		// A flag of etcdinit is unknown, or one that a restart needs has a wrong value.
		exit.ReasonUsage: {exit.Config},
		// etcd's settings or the result of -o json cannot be written.
		exit.ReasonOutput:  {exit.Write},
		exit.ReasonHandoff: {exit.Write},
		// etcdinit was stopped by a signal.
		exit.ReasonInterrupted: {exit.Interrupted, exit.Terminated},
	}
}
