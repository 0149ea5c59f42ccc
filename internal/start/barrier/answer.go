package barrier

import (
	"slices"
	"time"

	"go.uber.org/zap"
)

// refusal records why and when a peer's request was refused.
type refusal struct {
	reason string
	cause  Cause
	at     time.Duration
}

// recordRefusal records a request whose certificate etcd would refuse, or cannot be checked yet.
func (b *Barrier) recordRefusal(c announcement, known bool, r refusal) {
	b.log.Debug("a call is refused", zap.String("claims_to_be", c.id), zap.String("why", r.reason))
	b.mu.Lock()
	defer b.mu.Unlock()
	if known && b.isPeer(c.id) {
		r.at = b.clock()
		b.refusals[c.id] = r
	}
}

// isPeer reports whether another member of the plan has the ID. The caller holds b.mu.
func (b *Barrier) isPeer(id string) bool {
	return slices.ContainsFunc(b.machine.peers, func(k peerState) bool { return k.member.ID == id })
}

// answer tells a peer the state of this agent, and remembers the request.
func (b *Barrier) answer(c announcement, known bool) (reply *Answer, sent func()) {
	b.stepLock <- struct{}{}
	defer func() { <-b.stepLock }()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.answersSuspended || b.joining {
		return nil, nil
	}
	if !b.dirUnchanged() {
		b.answersSuspended = true
		signal(b.wake)
		return nil, nil
	}
	known = known && b.isPeer(c.id)
	if known {
		b.announcements[c.id] = c
		b.lastRequest[c.id] = b.clock()
		if _, seen := b.firstRequest[c.id]; !seen {
			b.firstRequest[c.id] = b.clock()
		}
		delete(b.refusals, c.id)
		b.wakeIfUseful()
	}
	a := b.machine.Answer()
	committed := b.machine.committed()
	return &a, func() { // called after the answer was sent, without the locks
		if !known {
			return
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		b.answeredPeers[c.id] = true
		if committed {
			b.informedPeers[c.id] = true
			signal(b.peerInformed)
		}
	}
}
