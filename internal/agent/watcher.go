package agent

import (
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/hosturl"
)

// askRecords sets how often the watcher repeats the lookup.
func (a *agent) askRecords() {
	a.watcher.Advanced(progressOf(&a.view))
	a.watcher.AskEvery(a.lookupInterval())
}

// lookupInterval is the time between two lookups, or 0 for none. They are needed if a peer is not as expected: it does not answer, or
// has another plan, proposal or roster. DNS servers may not all have the new records yet, or a
// member has moved: then two machines can be one member, each for the nodes whose resolver
// names it.
func (a *agent) lookupInterval() time.Duration {
	var every time.Duration
	if a.view.Self != barrier.Mine {
		every = recheckRecords
	}
	present := 0
	for i := range a.view.Peers {
		p := &a.view.Peers[i]
		switch {
		case p.Called && time.Since(a.barrierOpened) > recheckRecords: // at first it may still be starting
			return recheckSoon
		case p.Agreed, p.Bound, p.LeftOut:
		case a.disk == decision.DiskEmpty && p.Now.Agrees() && p.Now != barrier.IsReleased:
			present++
		case p.Now != barrier.Silent, p.Heard, time.Since(a.barrierOpened) < recheckSeldom:
			every = recheckRecords
		case every == 0:
			every = recheckSilent
		}
	}
	if len(a.view.Peers) > 0 && present == len(a.view.Peers) { // all are here and still wait: the records may lack a member
		every = recheckRecords
	}
	return every
}

// progressOf grows with each member that appears, and with each step of a member.
func progressOf(v *barrier.View) (sum int) {
	for i := range v.Peers {
		if p := &v.Peers[i]; p.Now.Agrees() {
			sum += 1 + int(p.Now-barrier.IsWaiting)
		}
	}
	return sum
}

// takeRecords uses what the watcher has found. While the disk is not bound, it also takes a
// plan that has changed in DNS.
func (a *agent) takeRecords() error {
	if a.watcher == nil {
		return nil
	}
	found := a.watcher.Fetch()
	if found == nil || found.Self < 0 || a.plan == nil {
		return nil
	}
	rebind := a.Handoff.ListenSelf && a.barrier != nil && a.found != nil && found.Addr != a.found.Addr
	if !a.disk.Empty() {
		if a.disk != decision.DiskPending || !hosturl.Same(found.Peer().PeerURLs, a.plan.Self.PeerURLs) { // the handoff uses its client URLs
			return nil
		}
		if a.found = found; rebind {
			return a.restart()
		}
		return nil
	}
	err := a.finder().CheckSwapped(*found)
	plan := a.plan
	if err == nil {
		plan, err = a.planFor(*found)
	}
	if err != nil { // it may be wrong only for a moment
		a.warn("the new answer of discovery is not used: " + err.Error())
		return nil
	}
	last := a.plan
	a.found, a.plan = found, plan
	if plan.Digest() != last.Digest() || plan.MemberID != last.MemberID {
		a.Log.Info("the answer of discovery has changed: planning again", zap.Int("members", len(plan.Members)), zap.String("member_id", plan.MemberID.String()))
		a.asked, a.view, a.pause = false, barrier.View{}, 0
	}
	switch {
	case rebind, plan.MemberID != last.MemberID: // the peers must not confuse this member with the other one
		return a.restart()
	case plan.Digest() != last.Digest():
		a.cluster.Reset()
		if a.barrier != nil {
			a.barrier.Replan(barrierPlan(plan))
		}
	}
	return nil
}
