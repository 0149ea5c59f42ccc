package recovery

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/fsaccess"
	"github.com/etcdinit/etcdinit/internal/base/shell"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/restore"
	"github.com/etcdinit/etcdinit/seed"
)

// readMembers reads the old members. It returns a *SkippedError for a cluster of one whose settings name
// more members. A distribution's package starts such a cluster on each node, all with the same ID. One
// request would then match them all, and each would restore alone.
func (s *namedSnapshot) readMembers(state *seed.State) error {
	if err := s.readLog(state); err != nil {
		return err
	}
	// After a restore by etcdctl 3.4, the database may still list earlier members. Raft does not have them, so
	// they are missing from ownReport.Voters, which readLog has just set.
	unknownToRaft := func(m seed.Member) bool { return !m.IsLearner && !slices.Contains(s.ownReport.Voters, m.ID.String()) }
	members := slices.DeleteFunc(slices.Clone(s.oldMembers), unknownToRaft)
	s.startedMembers = restore.Recorded{Members: members, Version: s.dataVersion}.Started()
	storedAlone := state.Kind == seed.Valid && len(s.startedMembers) == 1
	// An interrupted commit must be finished in any case.
	if storedAlone && s.isListedWithOthers() && !hasCommitted(state) {
		size := s.Node.Discovery.Size
		return &SkippedError{fmt.Sprintf("the data has one member, but the settings have %d; if no other node is left, set --size 1", size)}
	}
	return nil
}

func (s *namedSnapshot) isListedWithOthers() bool {
	return s.Node.Discovery.FromInitialCluster() && s.Node.Discovery.Size > 1
}

// CheckPlan lets no member be left out, because those that are left out could run the old cluster again.
func (s *namedSnapshot) CheckPlan(plan *seed.Plan) error {
	omitted := restore.Omitted(s.startedMembers, plan.Members)
	if len(omitted) == 0 {
		return s.checkOldQuorum(plan)
	}
	return &exit.Error{
		Status: exit.Config, Reason: exit.ReasonConfiguration, Note: nothingChanged,
		Msg: "a restore in place needs all members, but discovery lacks " + omitted[0].PeerURLs[0],
		Details: []string{
			exit.Detail("stored", etcdconf.FormatInitialCluster(s.startedMembers)),
			exit.Detail("discovered", etcdconf.FormatInitialCluster(plan.Members)),
		},
		Hints: []string{
			"if that member is lost for good, start without the request, and remove the member first",
			"otherwise correct discovery, or set --discovery " + shell.Word(staticSource(s.startedMembers)),
		},
	}
}

// checkOldQuorum keeps a damaged disk from leaving out a quorum of the old cluster. oldVoters is from its raft
// snapshot, or 0. Fewer members than that are permitted, because some may have been removed since.
func (s *namedSnapshot) checkOldQuorum(plan *seed.Plan) error {
	leftOut := s.oldVoters - len(plan.Members)
	if leftOut < etcdclient.Quorum(s.oldVoters) {
		return nil
	}
	return &exit.Error{
		Status: exit.Config, Reason: exit.ReasonConfiguration, Note: nothingChanged,
		Msg: fmt.Sprintf("a restore in place needs all members, but discovery has %d of %d voters", len(plan.Members), s.oldVoters),
		Hints: []string{
			"list all members in --discovery, and correct --size",
			"if the others were removed from the cluster, move the damaged data aside, so that this disk counts as empty",
		},
	}
}

// votersInRaftSnapshot counts the voters in the newest intact file of etcd's Snapshotter.SaveSnap. It
// returns 0 if there is none. Snapshotter.Load is not used, because it renames damaged files.
func votersInRaftSnapshot(dataDir string) (int, error) {
	dir := filepath.Join(dataDir, "member", "snap")
	failedRead := func(path string, err error) error {
		// The kind Write stands for any failed system call, and ReadError marks this one as a read.
		return &seed.Error{Kind: seed.Write, Msg: "cannot read " + path, Err: &fsaccess.ReadError{Err: err}}
	}
	entries, err := os.ReadDir(dir) // The directory may be missing, which CallFailed ignores.
	if fsaccess.CallFailed(err) {
		return 0, failedRead(dir, err)
	}
	for _, entry := range slices.Backward(entries) { // The names sort by term and index.
		if filepath.Ext(entry.Name()) != ".snap" || !entry.Type().IsRegular() {
			continue
		}
		path := filepath.Join(dir, entry.Name())
		saved, err := snap.Read(zap.NewNop(), path)
		if fsaccess.CallFailed(err) {
			return 0, failedRead(path, err)
		}
		if err == nil {
			return len(saved.GetMetadata().GetConfState().GetVoters()), nil
		}
	}
	return 0, nil
}
