// Package dnscache tracks whether DNS results came from a cache, and provides a hint that points to
// that cache as a possible cause of an unusable result.
package dnscache

import (
	"context"
	"net/netip"
	"slices"
	"sync/atomic"
)

const maxHints = 3

// Hints puts the advice to flush a cache before the other hints. It adds nothing if the address is invalid.
func Hints(cache netip.Addr, others []string) []string {
	flush := "if the DNS records have just changed, flush the cache at " + cache.String() + " or wait for their TTL"
	if !cache.IsValid() || slices.Contains(others, flush) {
		return others
	}
	return slices.Concat([]string{flush}, others[:min(len(others), maxHints-1)])
}

// Trace shows whether records came from a cache. It is for callers that see only the peers, and no answers.
type Trace struct {
	outer *Trace
	cache atomic.Value
}

type traceKey struct{}

// WithTrace returns a context whose queries are traced.
func WithTrace(ctx context.Context) (context.Context, *Trace) {
	outer, _ := ctx.Value(traceKey{}).(*Trace)
	trace := &Trace{outer: outer}
	return context.WithValue(ctx, traceKey{}, trace), trace
}

// Report notes in all traces of the context that records came from this cache.
func Report(ctx context.Context, cache netip.Addr) {
	for trace, _ := ctx.Value(traceKey{}).(*Trace); trace != nil; trace = trace.outer {
		trace.cache.Store(cache)
	}
}

// Cache returns the cache that was reported last. The address is invalid if there is none.
func (t *Trace) Cache() netip.Addr {
	cache, _ := t.cache.Load().(netip.Addr)
	return cache
}
