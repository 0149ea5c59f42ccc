package barrier

import (
	"context"
	"time"
)

// Farewell keeps answering until each peer that waits for this agent has asked it since it is
// committed, or until limit has passed. The peers only need to know that it is committed, and
// they remember it. A peer that misses this finds etcd running, which says the same. If a peer
// may have missed it, a last round finds out who is still there.
func (b *Barrier) Farewell(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	soon, stop := context.WithTimeout(ctx, comeTime)
	defer stop()
	if _, silent := b.allTold(); silent || !b.waitTold(soon) {
		b.Round(ctx)
	}
	b.waitTold(ctx)
}

// waitTold waits until every peer that needs this agent has asked it. It reports whether that is so.
func (b *Barrier) waitTold(ctx context.Context) bool {
	for {
		if told, _ := b.allTold(); told {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-b.came:
		}
	}
}

func (b *Barrier) allTold() (told, silent bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	told = true
	for _, p := range b.machine.View().Peers {
		told = told && (b.told[p.Member.ID] || p.Now != IsWaiting && p.Now != IsPrepared && p.Now != IsCommitted)
		silent = silent || p.Now == Silent && !p.LeftOut && !b.told[p.Member.ID]
	}
	return told, silent
}
