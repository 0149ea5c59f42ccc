package barrier

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

const (
	// ProofTime is the time between the two checks of a proof.
	ProofTime = time.Second
	// adviceTime is how long the commands that withdraw a roster are still printed after a member has
	// stopped answering. Members with the same --timeout exit one after the other.
	adviceTime = 10 * time.Second
)

// WithdrawalProof shows that no write can have been acknowledged under a roster. It holds if each member
// answers, and so many disks were never released that the others are no quorum. A disk whose seed was
// withdrawn counts as pending. Two checks must find the same runs.
type WithdrawalProof struct {
	firstRuns     map[string]string // the runs that answered pending at the first check
	firstCheck    time.Duration
	lastRuns      map[string]string // the same at the last check
	lastCheck     time.Duration     // when that was
	proven        bool
	FailureReason string // why the proof fails, in words
	// TooFewDisks is set if all members answer, but too few disks of the roster are left to ever complete the
	// proof.
	TooFewDisks bool
}

// AddRound adds a view to the proof.
func (p *WithdrawalProof) AddRound(v *View, now time.Duration) {
	p.lastCheck = now
	runs := make(map[string]string)
	p.lastRuns = runs
	p.FailureReason = ""
	for i := range v.Peers {
		peer := &v.Peers[i]
		if v.Roster.Disk(peer.Member.ID) == "" {
			continue
		}
		answer := &peer.LastProbe.Answer
		status := peer.Status
		if uncommittedWithOtherPlan(peer) {
			status = IsWaiting
		}
		switch status {
		case IsWaiting, IsPrepared, IsCommitted:
			// A member that answers from another disk does not count. The disk of the roster is then
			// lost, or on another host.
			uncommitted := answer.State == Prepared && answer.Disk == v.Roster.Disk(peer.Member.ID)
			if uncommitted || answer.Roster.Equal(v.Roster) || slices.Contains(answer.Withdrawn, v.ClusterID) {
				runs[peer.Member.ID] = answer.Nonce
			}
		case Unreachable, UnknownProcess, WrongMember, OtherPlan, IsReleased, OtherCluster,
			ListInconclusive, ListsMeAsUnstarted, ListsMeAsStarted, DoesNotListMe, ThisRun, Duplicate:
			p.FailureReason = peer.Member.Name + " is " + peer.Status.String()
		}
	}
	// Any disk of the roster that is not known to be pending may have been released. Enough disks,
	// including this one, must be pending that the others are fewer than a quorum of the members.
	quorum := len(v.Plan.Members)/2 + 1
	need := max(len(v.Roster)-quorum+1, 1)
	pending := len(runs) + 1
	p.TooFewDisks = p.FailureReason == "" && pending < need
	if p.TooFewDisks {
		p.FailureReason = fmt.Sprintf("only %d of its disks answer as pending or withdrawn, %d are needed", pending, need)
	}
	switch {
	case p.FailureReason != "":
		p.firstRuns = nil
		p.firstCheck = now
		p.proven = false
	case p.firstRuns == nil || !maps.Equal(p.firstRuns, runs):
		p.firstRuns = runs
		p.firstCheck = now
		p.proven = false
	case now-p.firstCheck >= ProofTime:
		p.proven = true
	}
}

// Holds reports whether the proof is complete.
func (p *WithdrawalProof) Holds() bool { return p.proven && p.FailureReason == "" }

// uncommittedWithOtherPlan reports whether a peer has another plan, and its disk is not committed.
func uncommittedWithOtherPlan(p *PeerView) bool {
	return p.Status == OtherPlan && (p.LastProbe.Answer.State == Waiting || p.LastProbe.Answer.State == Prepared)
}

// DiskReplaced reports that a disk of the roster is no longer at its member's URL, or that its
// member has another plan now: this roster cannot be completed.
func DiskReplaced(v *View) bool {
	return slices.ContainsFunc(v.Peers, func(p PeerView) bool {
		want := v.Roster.Disk(p.Member.ID)
		otherDisk := p.Status.SamePlan() && p.LastProbe.Answer.Disk != want
		return want != "" && (otherDisk || uncommittedWithOtherPlan(&p))
	})
}

// StillAdvises reports whether messages keep the advice of the earlier rounds. They do if members have
// only just stopped answering, none is known to be released, and no disk of the roster has come back.
// That is safe, because Withdraw makes its own proof.
func (p *WithdrawalProof) StillAdvises(v *View, now time.Duration) bool {
	unreachable := false
	for i := range v.Peers {
		peer := &v.Peers[i]
		disk := v.Roster.Disk(peer.Member.ID)
		back := disk != "" && peer.LastProbe.Answer.Disk == disk && p.lastRuns[peer.Member.ID] == ""
		if back || peer.Status == IsReleased || peer.Status.IsEtcd() {
			return false
		}
		unreachable = unreachable || (peer.Status == Unreachable && !peer.LeftOut)
	}
	hadAdvice := p.Holds() || p.TooFewDisks
	recent := now-p.lastCheck < adviceTime
	return unreachable && hadAdvice && recent
}

// Progress describes how far the proof has come. Simulations compare states by it.
func (p *WithdrawalProof) Progress() (runs map[string]string, since time.Duration, proven bool) {
	return p.firstRuns, p.firstCheck, p.proven
}

// Host is the host of the URL at which the peer was dialled.
func (p *PeerView) Host() string {
	if p.LastProbe.URL != "" {
		return hosturl.Host(p.LastProbe.URL)
	}
	return hosturl.FirstHost(p.Member.PeerURLs)
}

// SameMembers reports whether two plans have the same members.
func SameMembers(a, b []Member) bool {
	return slices.EqualFunc(a, b, func(x, y Member) bool { return x.ID == y.ID && x.Name == y.Name })
}
