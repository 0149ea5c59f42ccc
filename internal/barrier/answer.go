package barrier

import (
	"slices"
	"time"

	"go.uber.org/zap"
)

// refusal says why a peer's call got no answer, and when.
type refusal struct {
	why   string
	cause Cause
	at    time.Duration
}

// refuse records a call whose certificate etcd would refuse.
func (b *Barrier) refuse(c call, known bool, r refusal) {
	b.log.Debug("a call is refused", zap.String("claims_to_be", c.id), zap.String("why", r.why))
	b.mu.Lock()
	defer b.mu.Unlock()
	if known && slices.ContainsFunc(b.machine.peers, func(k knowledge) bool { return k.member.ID == c.id }) {
		r.at = b.clock()
		b.refused[c.id] = r
	}
}

// answer tells a peer the state of this agent, and remembers the call.
func (b *Barrier) answer(c call, known bool) (said *Answer, sent func()) {
	b.acting <- struct{}{}
	defer func() { <-b.acting }()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mute || b.hushed {
		return nil, nil
	}
	if !b.still() {
		b.mute = true
		signal(b.news)
		return nil, nil
	}
	if known = known && slices.ContainsFunc(b.machine.peers, func(k knowledge) bool { return k.member.ID == c.id }); known {
		b.called[c.id], b.heard[c.id] = c, b.clock()
		if _, waits := b.waits[c.id]; !waits {
			b.waits[c.id] = b.clock()
		}
		delete(b.refused, c.id)
		b.consider()
	}
	a, tells := b.machine.Answer(), b.machine.bound()
	return &a, func() { // later, without the locks
		if !known {
			return
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		b.answered[c.id] = true
		if tells {
			b.told[c.id] = true
			signal(b.came)
		}
	}
}
