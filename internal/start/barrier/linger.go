package barrier

import (
	"context"
	"time"
)

// Linger keeps answering until every peer that waits for this agent knows that it is committed, or
// until limit has passed. Peers remember that fact. One that misses it finds etcd running here, which
// proves the same. If a peer may have missed it, a last round shows which peers still wait.
func (b *Barrier) Linger(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	soon, stop := context.WithTimeout(ctx, lingerGrace)
	defer stop()
	if _, unreachable := b.allInformed(); unreachable || !b.waitInformed(soon) {
		b.Round(ctx)
	}
	b.waitInformed(ctx)
}

// waitInformed waits until every peer that needs this agent has asked it. It reports whether that is so.
func (b *Barrier) waitInformed(ctx context.Context) bool {
	for {
		if informed, _ := b.allInformed(); informed {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-b.peerInformed:
		}
	}
}

func (b *Barrier) allInformed() (informed, unreachable bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	informed = true
	for _, p := range b.machine.View().Peers {
		if b.informedPeers[p.Member.ID] {
			continue
		}
		if p.Status == IsWaiting || p.Status == IsPrepared || p.Status == IsCommitted {
			informed = false
		}
		if p.Status == Unreachable && !p.LeftOut {
			unreachable = true
		}
	}
	return informed, unreachable
}
