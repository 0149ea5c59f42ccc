package agent

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

// pendingProof shows that no write can have been acknowledged under a roster: so many of its
// disks were never released that the others are no quorum, and each member answers. A disk
// whose seed was withdrawn counts as pending. The proof takes two checks with the same runs.
type pendingProof struct {
	first   map[string]string // the runs that answered pending at the first check
	since   time.Duration
	runs    map[string]string // the same at the last check
	last    time.Duration     // when that was
	proven  bool
	missing string // why the proof fails, in words
	// tooFew: all others answer, and too few disks of the roster are left for a proof, now or
	// later.
	tooFew bool
}

// addRound adds a view to the proof.
func (p *pendingProof) addRound(v *barrier.View, now time.Duration) {
	p.last = now
	runs := make(map[string]string)
	p.runs, p.missing = runs, ""
	for i := range v.Peers {
		peer := &v.Peers[i]
		if v.Roster.Disk(peer.Member.ID) == "" {
			continue
		}
		answer := &peer.Last.Answer
		standing := peer.Now
		if plansAnew(peer) {
			standing = barrier.IsWaiting
		}
		switch standing {
		case barrier.IsWaiting, barrier.IsPrepared, barrier.IsCommitted:
			unbound := answer.State == barrier.Prepared && answer.Disk == v.Roster.Disk(peer.Member.ID)
			if unbound || answer.Roster.Equal(v.Roster) || slices.Contains(answer.Withdrawn, v.ClusterID) {
				runs[peer.Member.ID] = answer.Nonce
			} // or it is on another disk: the disk of the roster is lost, or on another host
		case barrier.Silent, barrier.Unknown, barrier.Astray, barrier.Differs, barrier.IsReleased, barrier.Runs,
			barrier.Vague, barrier.Unstarted, barrier.Started, barrier.Removed, barrier.Mine, barrier.Double:
			p.missing = peer.Member.Name + " is " + peer.Now.String()
		}
	}
	// The disks that may have been released without this node's knowledge must be fewer than a
	// quorum of the members, Q: of R disks in the roster, R-Q+1 pending ones, this one included,
	// leave Q-1.
	need := max(len(v.Roster)-(len(v.Plan.Members)/2+1)+1, 1)
	pending := len(runs) + 1
	p.tooFew = p.missing == "" && pending < need
	if p.tooFew {
		p.missing = fmt.Sprintf("only %d of its disks answer as pending or withdrawn, %d are needed", pending, need)
	}
	switch {
	case p.missing != "":
		p.first, p.since, p.proven = nil, now, false
	case p.first == nil || !maps.Equal(p.first, runs):
		p.first, p.since, p.proven = runs, now, false
	case now-p.since >= proofTime:
		p.proven = true
	}
}

// holds reports whether the proof is complete.
func (p *pendingProof) holds() bool { return p.proven && p.missing == "" }

// plansAnew reports that a peer has another plan, and its disk is not bound.
func plansAnew(p *barrier.PeerView) bool {
	return p.Now == barrier.Differs && (p.Last.Answer.State == barrier.Waiting || p.Last.Answer.State == barrier.Prepared)
}

// diskReplaced reports that a disk of the roster is no longer at its member's URL, or that its
// member has another plan now: this roster cannot be completed.
func diskReplaced(v *barrier.View) bool {
	return slices.ContainsFunc(v.Peers, func(p barrier.PeerView) bool {
		want := v.Roster.Disk(p.Member.ID)
		return want != "" && (p.Now.Agrees() && p.Last.Answer.Disk != want || plansAnew(&p))
	})
}

// stillAdvises reports that the result of the earlier rounds stays in the messages: members have
// just stopped answering, none is known to be released, and no disk of the roster has come back.
// Withdraw makes its own proof.
func (p *pendingProof) stillAdvises(v *barrier.View, now time.Duration) bool {
	silent := false
	for i := range v.Peers {
		peer := &v.Peers[i]
		disk := v.Roster.Disk(peer.Member.ID)
		back := disk != "" && peer.Last.Answer.Disk == disk && p.runs[peer.Member.ID] == ""
		if back || peer.Now == barrier.IsReleased || peer.Now.Etcd() {
			return false
		}
		silent = silent || peer.Now == barrier.Silent && !peer.LeftOut
	}
	return silent && (p.holds() || p.tooFew) && now-p.last < adviceTime
}

// updateProof adds the last round to the proof, while a seed waits.
func (a *agent) updateProof() {
	if a.disk != decision.DiskPending || a.proof.stillAdvises(&a.view, a.clock()) {
		return
	}
	if !diskReplaced(&a.view) {
		a.proof = pendingProof{}
		return
	}
	a.proof.addRound(&a.view, a.clock())
}

// Withdraw takes back this member's seed if it is pending and no write can have been
// acknowledged under its roster. It deletes nothing: it returns the paths that the seed was
// moved to. The next run gives the disk another ID.
func Withdraw(ctx context.Context, node Node) ([]string, error) {
	a := newAgent(Config{Node: node})
	a.dry = true // it answers no peer
	ctx, cancel := sleep.WithTimeout(ctx, a.Timeout)
	defer cancel()
	defer func() { _ = a.close(nil) }() // only a goroutine was started
	if err := a.inspectDisk(); err != nil {
		return nil, err
	}
	if a.disk == decision.DiskReborn { // the pending seed is next to the data
		etcd := *a.Etcd
		var err error
		if etcd.DataDir, etcd.WALDir, err = seed.RebirthDirs(a.Etcd.DataDir, a.Etcd.WALDir); err != nil {
			return nil, err
		}
		a.Etcd = &etcd
		if err = a.reinspect(); err != nil {
			return nil, err
		}
	}
	if a.disk != decision.DiskPending {
		return nil, &exit.Error{Status: exit.Foreign, Reason: "not-pending", Msg: fmt.Sprintf("nothing to withdraw: %s is %s; only a seed that is bound to a roster and not released can be withdrawn", a.Etcd.DataDir, a.disk)}
	}
	if err := a.findContradiction(ctx); err != nil {
		return nil, err
	}
	if err := a.openBarrier(ctx); err != nil {
		return nil, err
	}
	for {
		a.began = a.clock()
		a.view, a.asked = a.barrier.Round(ctx), true
		if ctx.Err() != nil {
			return nil, a.unproven(ctx)
		}
		if !a.unchanged() {
			return nil, &exit.Error{Status: exit.Disagree, Reason: "not-proven", Msg: "nothing is withdrawn: " + a.Etcd.DataDir + " has changed meanwhile; run this again"}
		}
		a.proof.addRound(&a.view, a.clock())
		if a.proof.holds() && a.mayAct() {
			return a.dir.withdraw(a.state, a.Log)
		}
		a.askRecords()
		if a.sleep(ctx, proofTime/4, progress.Wait{For: "the proof that no write was acknowledged", Cause: a.proof.missing}) != nil {
			return nil, a.unproven(ctx)
		}
	}
}

// unproven is the refusal of a withdrawal.
func (a *agent) unproven(ctx context.Context) error {
	if !sleep.Expired(ctx) {
		return a.stopped(ctx)
	}
	out := decision.Outcome{}
	for _, p := range a.view.Peers {
		if !p.Bound {
			out.Peers = append(out.Peers, p)
		}
	}
	return &exit.Error{
		Status: exit.Disagree, Reason: "not-proven",
		Msg: fmt.Sprintf("%s: the seed in %s is not withdrawn: it is not proven that no write was acknowledged under cluster %s: %s; every member of its roster must answer, and %s must run its init while you withdraw",
			context.Cause(ctx), a.Etcd.DataDir, a.state.ClusterID, strings.TrimSuffix(a.proof.missing+"; "+a.why(out), "; "), strings.Join(a.others(), ", ")),
	}
}
