package peerset

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"strconv"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/dnscache"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
)

const (
	// MinRecheck is the shortest time between two lookups, so that a tiny TTL causes no busy loop.
	MinRecheck = 200 * time.Millisecond
	// RestartLookupTime is how long a member with data waits for an answer of discovery. It keeps a restart
	// under two seconds if no name server answers.
	RestartLookupTime = 1500 * time.Millisecond
	// maxRecheck is the longest time between two lookups, whatever the TTL is. The server may be the
	// authoritative one, which shows a change at once.
	maxRecheck = 5 * time.Second
	// addressCheckInterval is how often this host's own addresses are read. That is cheap, because no server
	// is asked.
	addressCheckInterval = time.Second
)

// AwaitSelf waits for the complete peer set, then for this node's entry in it. This host or the
// records may get an address later. So a missing entry is final only at the deadline, unless
// waiting cannot help. If only the entry is missing, the peers are returned too, with Self -1.
func (f *Finder) AwaitSelf(ctx context.Context, provider discovery.Provider) (Set, error) {
	var mismatch error  // from the last complete answer
	var withoutSelf Set // the peers of that answer
	for {
		traced, trace := dnscache.WithTrace(ctx)    // trace notes whether a DNS cache answers.
		forgetMismatch := func() { mismatch = nil } // A newer, incomplete answer replaces it.
		peers, err := f.awaitPeers(traced, provider, forgetMismatch)
		switch {
		case err != nil && errors.Is(ctx.Err(), context.Canceled):
			return Set{}, err
		case err != nil && mismatch != nil && ctx.Err() != nil:
			return withoutSelf, FinalError(mismatch)
		case err != nil:
			return Set{}, err
		}
		withoutSelf = Set{Peers: peers, Self: -1}
		found, err := f.matchEmptyNode(peers, trace.Cache())
		if err == nil {
			return found, nil
		}
		if !f.mayMatchLater(peers, err) {
			return withoutSelf, FinalError(err)
		}
		if mismatch == nil { // Only the first of several mismatches in a row is logged.
			seen := exit.Describe(err).WithoutAdvice() // The wait adds the hints if it lasts.
			f.Log.Info("this node is not among the peers yet: watching its addresses and discovery", zap.String("seen", seen.String()))
		}
		found, mismatch, err = f.watchOwnAddresses(ctx, peers, trace.Cache(), err)
		switch {
		case mismatch == nil:
			return found, nil
		case errors.Is(err, context.DeadlineExceeded):
			return withoutSelf, FinalError(mismatch)
		case err != nil:
			return Set{}, err
		}
	}
}

// mayMatchLater reports whether this node may be found later: the answer may be stale, or this host
// may not have all of its addresses yet.
func (f *Finder) mayMatchLater(peers []discovery.Peer, err error) bool {
	e, ok := errors.AsType[*discovery.Error](err)
	if !ok || (e.Kind != discovery.NotSelf && e.Kind != discovery.Retry) {
		return false
	}
	// A node that a flag identifies does not depend on its addresses. Only a cache can then be late.
	explicit := f.SelfIP.IsValid() || f.SelfName != ""
	return discovery.MaxTTL(peers) > 0 || !explicit
}

// watchOwnAddresses waits for this host to get an address that matches a peer, until the next lookup
// is due. It returns the entry. Otherwise it returns the last mismatch, and also the cause of ctx if
// that has ended.
func (f *Finder) watchOwnAddresses(
	ctx context.Context, peers []discovery.Peer, cache netip.Addr, mismatch error,
) (found Set, lastMismatch, ctxErr error) {
	interval := RecheckAfter(discovery.MaxTTL(peers))
	nextLookup := time.Now().Add(discovery.BeforeDeadline(ctx, interval))
	for time.Now().Before(nextLookup) {
		d := min(addressCheckInterval, max(time.Until(nextLookup), time.Millisecond))
		wait := progress.Wait{For: "this node's own record", Cause: mismatch.Error(), Why: exit.Describe(mismatch)}
		f.OnWait(wait.Within(ctx, d))
		if err := sleep.For(ctx, d); err != nil {
			return Set{}, mismatch, err
		}
		var err error
		if found, err = f.matchEmptyNode(peers, cache); err == nil {
			return found, nil, nil
		}
		mismatch = err
	}
	return Set{}, mismatch, nil
}

// RecheckAfter is the pause before the next lookup. Caches may keep an answer for its TTL. A TTL of 0
// means that the source has none, which is no reason to ask often.
func RecheckAfter(ttl time.Duration) time.Duration {
	if ttl == 0 {
		return maxRecheck
	}
	return min(max(ttl, MinRecheck), maxRecheck)
}

// FinalError returns the error to report when the time is over. A retryable error of discovery may name
// another kind for that case in AtDeadline.
func FinalError(err error) error {
	e, ok := errors.AsType[*discovery.Error](err)
	if !ok || e.AtDeadline == 0 {
		return err
	}
	c := *e
	c.Kind = e.AtDeadline
	return &c
}

// LacksSize reports whether the source is valid, but cannot be asked without a size.
func (f *Finder) LacksSize() bool {
	if f.Size != 0 {
		return false
	}
	provider, err := f.Registry.Open(f.Source, f.Env())
	if err != nil {
		return false // The source is not valid.
	}
	sized, ok := provider.(discovery.Sized)
	return !ok || !sized.Sized()
}

// awaitPeers asks until the set is complete. It calls onIncomplete after each other answer.
func (f *Finder) awaitPeers(ctx context.Context, provider discovery.Provider, onIncomplete func()) ([]discovery.Peer, error) {
	if f.FromInitialCluster() {
		return f.listedPeers(ctx), nil
	}
	provider = f.withHostNetworkHint(provider)
	return discovery.Await(ctx, provider, discovery.AwaitOptions{
		Size: f.Size,
		Env:  f.Env(),
		OnProgress: func(p discovery.Progress) {
			if p.Err == nil {
				return // complete: there is nothing to wait for
			}
			onIncomplete()
			want := "the"
			if p.Want > 0 {
				want = strconv.Itoa(p.Got) + " of " + strconv.Itoa(p.Want)
			}
			f.OnWait(progress.Wait{
				For: want + " peers", Left: p.Left, Next: p.Next, Attempt: p.Attempt, Cause: p.Err.Error(), Why: exit.Describe(p.Err),
			})
		},
	})
}

// CurrentSet is CurrentPeers with this node marked.
func (f *Finder) CurrentSet(ctx context.Context, provider discovery.Provider, retry bool) (Set, error) {
	peers, err := f.CurrentPeers(ctx, provider, retry)
	return f.Identify(Answer{Peers: peers, Err: err})
}

// CurrentPeers asks once, limited only by ctx. It returns the whole set, or a part of it with the error.
func (f *Finder) CurrentPeers(ctx context.Context, provider discovery.Provider, retry bool) ([]discovery.Peer, error) {
	if f.FromInitialCluster() {
		return f.listedPeers(ctx), nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var last error
	var seen []discovery.Peer
	// Await asks until the set is complete, so cancel ends it after the first answer. With retry, it
	// goes on while a partial answer lacks this node.
	onProgress := func(p discovery.Progress) {
		last, seen = p.Err, p.Peers
		if retry && p.Got > 0 {
			if _, err := f.Match(p.Peers); err != nil {
				return
			}
		}
		cancel()
	}
	// With AsSeen, an unusable answer is final even if it may come from a cache.
	options := discovery.AwaitOptions{Size: f.Size, Env: f.Env(), AsSeen: true, OnProgress: onProgress}
	peers, err := discovery.Await(ctx, provider, options)
	if err != nil {
		return seen, cmp.Or(last, err) // err may only report the cancellation above.
	}
	return peers, nil
}

// PeersOfAnySize returns the peers that discovery has now, whatever Size is, up to a limit.
func (f *Finder) PeersOfAnySize(ctx context.Context, limit int) []discovery.Peer {
	finder := *f
	finder.Size = limit
	provider, err := finder.Open()
	if err != nil {
		return nil
	}
	const retry = false
	return finder.Ask(ctx, provider, retry).Peers // The error only reports that fewer peers were found.
}
