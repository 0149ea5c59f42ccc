package defrag

import (
	"context"
	"slices"

	"github.com/etcdinit/etcdinit/internal/base/dial"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// leaveOut marks the unhealthy voters that the run does not wait for, and returns an error if others
// remain. A lost disk is not replaced under an alarm, so a full cluster would otherwise stay read-only.
func (r *run) leaveOut(ctx context.Context, s survey) *exit.Error {
	refusal := s.unhealthy()
	if refusal == nil {
		r.leftOut = nil
		return nil
	}
	underAlarm := s.full() || r.result.Disarmed // the test of the writes belongs to the same run
	if !underAlarm || !s.hasQuorum() {
		return refusal
	}
	if !r.QuorumIsEnough {
		refusal.Hints = append(refusal.Hints, "to clear the alarm NOSPACE without these voters, run this with --compact on the command line")
		return refusal
	}
	unhealthy := s.unhealthyVoters()
	for _, m := range unhealthy {
		// A voter that fails after a change may have failed because of that change.
		if r.changeSent && !r.leftOut.contains(m) {
			return refusal
		}
		if r.defragments(ctx, m) || sleep.Ended(ctx) {
			return refusal
		}
	}
	if r.firstTime(votersLeftOut) {
		exit.Message{
			Msg: "the cluster is full, so the unhealthy voters are left out; it may have no quorum during each step", Details: refusal.Details,
			Hints: []string{"if such a voter returns with a full database, the alarm returns too; run this again then"},
		}.Warn(r.Log)
	}
	r.leftOut = unhealthy
	for i, m := range s {
		s[i].leftOut = unhealthy.contains(m)
	}
	return nil
}

// defragments reports whether a voter that gives no status is only busy with a defragmentation.
func (r *run) defragments(ctx context.Context, m member) bool {
	ctx, cancel := dial.WithTimeout(ctx, etcdclient.DialTime) // its host may be off
	defer cancel()
	activity, err := r.conn.Cluster.ActivityOf(ctx, m.Member)
	return err == nil && activity.Defragments
}

func (s survey) contains(m member) bool {
	return slices.ContainsFunc(s, func(other member) bool { return other.ID == m.ID })
}
