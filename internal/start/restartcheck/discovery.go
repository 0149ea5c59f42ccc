package restartcheck

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/panics"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/diagnosis"
	"github.com/etcdinit/etcdinit/seed"
)

// othersStart is how long the other members may take to answer if all are started at once.
const othersStart = 10 * time.Second

// AskDiscovery briefly asks discovery whether the data belongs to this node. No answer or a partial
// answer is no contradiction: a restart never depends on DNS. Once an answer has named another member,
// discovery is asked again and again, and only an answer that names this member ends the wait.
func (c *Check) AskDiscovery(ctx context.Context, n *Node) error { return run{c, n}.askDiscovery(ctx) }

func (r run) askDiscovery(ctx context.Context) error {
	before := r.Mismatch
	r.Mismatch = nil
	r.otherTokenUsed()
	if r.Finder.FromInitialCluster() && !r.State.Pending {
		r.compareList(ctx)
		return nil
	}
	provider, err := r.open()
	if err != nil && (r.Disk == decision.DiskOurs || r.Disk == decision.DiskUsed) { // a plugin may be missing
		r.noContradiction(peerset.Set{}, err)
		return nil
	}
	if err != nil {
		return err
	}
	// Other members may be waiting for a pending seed, so this does not wait.
	patient := r.Disk == decision.DiskOurs
	var d doubt
	var final time.Time // when the doubt becomes final; zero: there is none yet
	for {
		found, err := r.lookUpStored(ctx, provider, patient)
		var plan *seed.Plan
		var planErr error
		if err == nil {
			plan, planErr = seed.New(found.Spec(r.Dir, r.Etcd))
		}
		switch {
		case sleep.Canceled(ctx):
			return context.Cause(ctx)
		case plan == nil && r.Mismatch != nil && !r.namesStored(found.Peers):
			if again, err := r.awaitAnswer(ctx, d, final, r.Dry); !again {
				return err
			}
			continue
		case err != nil:
			r.Mismatch = nil
			r.noContradiction(found, err)
			if !r.missingUntil.IsZero() && before != nil && r.Discovered == decision.DiscoveredNothing { // what was seen before this look stands
				r.Discovered, r.Mismatch = decision.DiscoveredNobody, before
			}
			if words := r.Facts.WrongScheme(); words != "" {
				r.Warn(exit.Message{Msg: words + " unless the cluster has a new URL for it"})
			}
			return nil
		case planErr != nil: // a restart never depends on discovery
			r.Discovered, r.Mismatch = decision.DiscoveredNothing, nil
			r.warnOfDiscovery(planErr)
			return nil
		}
		c := r.State.Compare(plan)
		if c.SameMember {
			r.Found, r.Discovered, r.Mismatch = &found, decision.DiscoveredSelf, nil
			r.warnOfDifferences(c, plan)
			return nil
		}
		running, moved := r.listing(ctx, found, plan)
		if moved {
			r.Found, r.Discovered, r.Mismatch = &found, decision.DiscoveredSelf, nil
			r.Log.Info("this member's peer URL was changed in the running cluster while it was down", zap.Strings("peer_urls", plan.Self.PeerURLs))
			return nil
		}
		if r.listedElsewhere(c, found) {
			r.Found, r.Discovered, r.Mismatch = &found, decision.DiscoveredSelf, nil
			r.Warn(exit.Message{
				Msg: "this member's stored peer URL differs from the discovered one",
				Details: []string{
					exit.Detail("stored", strings.Join(c.StoredSelf.PeerURLs, ",")),
					exit.Detail("discovered", strings.Join(plan.Self.PeerURLs, ",")),
				},
				Hints: []string{"when the cluster runs, update the URL: " + r.Facts.UpdateOwnURLs(plan.Self.PeerURLs)},
			})
			return nil
		}
		d = r.doubt(c, plan, found, running)
		r.Mismatch = d.refusal
		if final.IsZero() {
			final = time.Now().Add(max(d.lasts, peerset.MinRecheck))
		}
		if d.late {
			r.Warn(exit.Describe(d.refusal)) // without a --timeout, no error would ever show the way out
		}
		if again, err := r.awaitAnswer(ctx, d, final, false); !again {
			return err
		}
	}
}

// compareList compares the data with initial-cluster, which may be stale. The list counts against a start
// only if it has this node and the stored member as two entries, and neither the name nor the advertised
// URL of this node is the stored one.
func (r run) compareList(ctx context.Context) {
	r.Discovered = decision.DiscoveredNothing
	found, err := r.Finder.Quick(ctx, nil, false)
	if err != nil {
		return
	}
	stored := slices.IndexFunc(found.Peers, func(p discovery.Peer) bool { return hosturl.Share(p.PeerURLs, r.State.Self.PeerURLs) })
	if stored == found.Self {
		r.Found, r.Discovered, r.lastLookup = &found, decision.DiscoveredSelf, found.Peers
		return
	}
	if stored < 0 {
		return
	}
	if self := r.State.Self; found.Peer().Name == self.Name || hosturl.Share(r.Etcd.AdvertisePeerURLs, self.PeerURLs) {
		r.Warn(exit.Message{
			Msg: "initial-cluster gives this member's peer URL to another name",
			Details: []string{
				exit.Detail("peer URL", strings.Join(self.PeerURLs, ",")),
				exit.Detail("listed as", found.Peers[stored].Name),
			},
			Note:  "etcd does not read that list while it has data.",
			Hints: []string{"correct the list, because a replacement of this node's disk would use it"},
		})
		return
	}
	if plan, err := seed.New(found.Spec(r.Dir, r.Etcd)); err == nil {
		r.Discovered, r.Mismatch = decision.DiscoveredOther, r.Facts.ForeignData(r.State.Compare(plan), plan, found.Peer(), nil)
	}
}

// namesStored reports whether an answer, which may be partial, has the stored member at this node.
func (r run) namesStored(peers []discovery.Peer) bool {
	found, err := r.Finder.Match(peers)
	return err == nil && hosturl.Share(found.Peer().PeerURLs, r.State.Self.PeerURLs)
}

// awaitAnswer pauses before discovery is asked again. If the wait is over, the doubt stands. If the
// directory has changed, the loop starts anew.
func (r run) awaitAnswer(ctx context.Context, d doubt, final time.Time, over bool) (again bool, err error) {
	pause := peerset.RecheckAfter(d.lasts)
	if left := time.Until(final); !d.late {
		pause, over = min(pause, max(left, peerset.MinRecheck)), over || d.lasts == 0 || left <= 0
	}
	if !over && ctx.Err() == nil {
		if err = r.Sleep(ctx, discovery.BeforeDeadline(ctx, pause), d.wait); err == nil {
			return r.Dry || r.Unchanged(), nil // the right volume may have been mounted
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			return false, err
		}
	}
	r.Discovered = decision.DiscoveredOther
	return false, nil
}

// listedElsewhere reports whether the data is this member's, and only its peer URL is an old one: with its
// address instead of its name, or, in a cluster of one, with http instead of https.
func (r run) listedElsewhere(c seed.Comparison, found peerset.Set) bool {
	return c.StoredSelf.Name == c.Wanted.Name && r.Facts.WrongScheme() == "" &&
		(diagnosis.AddressOf(c.StoredSelf.PeerURLs, found.Peer()) ||
			r.Disk == decision.DiskOurs && schemeSwapped(c.StoredSelf.PeerURLs, c.Wanted.PeerURLs))
}

// doubt is a reason to think that the data here do not belong to this node.
type doubt struct {
	refusal error
	lasts   time.Duration // how long it may take to go away by itself; 0: it is final
	late    bool          // DNS may be corrected at any time, so only --timeout ends the wait
	wait    progress.Wait
}

func (r run) doubt(c seed.Comparison, plan *seed.Plan, found peerset.Set, running []barrier.PeerView) doubt {
	if words := r.Facts.WrongScheme(); words != "" {
		d := doubt{refusal: diagnosis.SchemeRefusal(words, running), wait: progress.Wait{For: "the running cluster", Cause: words}}
		if len(running) == 0 { // the others may be starting, too
			d.lasts = othersStart
		}
		return d
	}
	refusal := r.Facts.ForeignData(c, plan, found.Peer(), running)
	if len(running) == 0 && r.allMoved(plan) {
		refusal = r.Facts.AllMoved(c)
	}
	d := doubt{
		refusal: refusal, lasts: discovery.MaxTTL(found.Peers), // caches may have the old addresses
		wait: progress.Wait{
			For:   "DNS to name this member",
			Cause: "discovery names " + c.Wanted.Name + " for this address, but the data belongs to " + c.StoredSelf.Name,
		},
	}
	if c.Wanted.Name == c.StoredSelf.Name {
		d.wait.Cause = "discovery has another peer URL for " + c.Wanted.Name + " than the data"
	}
	if d.late = !r.Dry && r.mayBeLate(c, found); d.late {
		exit.Refusal(refusal).Status = exit.Disagree
	}
	return d
}

// mayBeLate reports whether a correction of DNS can end a contradiction. A TTL says nothing about how
// soon a record is updated.
func (r run) mayBeLate(c seed.Comparison, found peerset.Set) bool {
	self := found.Peer()
	_, notAnAddress := netip.ParseAddr(self.Host)
	fromDNS := self.TTL > 0 || notAnAddress != nil && found.Addr.IsValid()
	switch sameName := c.Wanted.Name == c.StoredSelf.Name; {
	case r.State.PackageDefault, diagnosis.AddressOf(c.StoredSelf.PeerURLs, self), sameName && r.State.Pending:
		return false // the data is at fault
	case !sameName && r.Finder.SelfName != "":
		return false
	}
	return fromDNS && !r.Finder.FromInitialCluster()
}

// allMoved reports whether discovery has this member under its stored name, and none of the stored URLs.
func (r run) allMoved(plan *seed.Plan) bool {
	kept := slices.ContainsFunc(r.State.Members, func(stored seed.Member) bool {
		return slices.ContainsFunc(plan.Members, func(m seed.Member) bool { return hosturl.Share(stored.PeerURLs, m.PeerURLs) })
	})
	return !kept && r.Disk == decision.DiskOurs && len(r.State.Members) > 1 && r.State.Self.Name == plan.Self.Name
}

// listing returns the etcds of this disk's cluster that list its member; moved: at the URLs that the
// records have for this node. Its own data learn of such a change only when it runs.
func (r run) listing(ctx context.Context, found peerset.Set, plan *seed.Plan) (running []barrier.PeerView, moved bool) {
	if r.Disk != decision.DiskOurs {
		return nil, false
	}
	// At the URLs of the records, or, if nobody answers there, at those of the data.
	for _, asked := range []*seed.Plan{plan, r.Facts.Plan} {
		view, err := r.Ask(ctx, asked, found.Peers)
		if err != nil {
			return nil, false
		}
		for _, p := range view.Peers {
			i := slices.IndexFunc(p.Last.Members, func(l barrier.Member) bool { return l.ID == r.State.MemberID.String() })
			if p.Last.Kind == barrier.Etcd && p.Last.ClusterID == r.State.ClusterID.String() && i >= 0 {
				running, moved = append(running, p), moved || hosturl.Same(p.Last.Members[i].PeerURLs, plan.Self.PeerURLs)
			}
		}
		if len(running) > 0 {
			break
		}
	}
	return running, moved
}

// otherTokenUsed warns if the token is not the one that the data was made for. It needs no
// discovery.
func (r run) otherTokenUsed() {
	if stored := r.Facts.Plan.Token; stored != r.Etcd.Token() {
		r.Warn(exit.Message{
			Msg: "initial-cluster-token differs from the stored one, and has no effect on existing data",
			Details: []string{
				exit.Detail("configured", r.Etcd.Token()),
				exit.Detail("stored", stored),
			},
		})
	}
}

// open opens the discovery source. A panic is returned as an error.
func (r run) open() (provider discovery.Provider, err error) {
	err = panics.Catch(func() error {
		provider, err = r.Finder.Open()
		return err
	})
	return provider, err
}

// lookUpStored is lookUp, with a panic returned as an error.
func (r run) lookUpStored(ctx context.Context, provider discovery.Provider, patient bool) (found peerset.Set, err error) {
	err = panics.Catch(func() error {
		found, err = r.lookUp(ctx, provider, patient)
		return err
	})
	return found, err
}

// lookUp is one lookup for a directory with data. An answer with more peers than --size is
// rejected by discovery, but its size does not matter for the question of which member this node is.
// It is therefore fetched again without that limit, and counts if it contradicts the data.
func (r run) lookUp(ctx context.Context, provider discovery.Provider, patient bool) (peerset.Set, error) {
	end := r.Span("discover")
	found, err := r.Finder.Quick(ctx, provider, patient)
	end()
	seen := found.Peers
	e, known := errors.AsType[*discovery.Error](err)
	if known && e.Kind == discovery.Unusable && r.Disk == decision.DiskOurs && r.Mode != decision.CheckOff {
		seen = r.Finder.AnySize(ctx, barrier.MaxMembers)
		if size := r.Finder.Size; size > 0 && len(seen) > size {
			if self, matchErr := r.Finder.Match(seen); matchErr == nil && !hosturl.Share(self.Peer().PeerURLs, r.State.Self.PeerURLs) {
				found, err = self, nil
			}
		}
	}
	if len(seen) > 0 {
		r.lastLookup = seen
	}
	return found, err
}

// isNotSelf reports whether discovery has a complete answer that lacks this node.
func isNotSelf(found peerset.Set, err error) bool {
	e, ok := errors.AsType[*discovery.Error](err)
	return ok && e.Kind == discovery.NotSelf && len(found.Peers) > 0
}

// noContradiction stores why discovery did not count in this restart.
func (r run) noContradiction(found peerset.Set, err error) {
	switch e, known := errors.AsType[*discovery.Error](err); {
	case isNotSelf(found, err):
		r.Discovered, r.Mismatch = decision.DiscoveredNobody, err
		r.Found = &found
	case known && e.Kind == discovery.Unusable:
		r.Discovered = decision.DiscoveredNothing
		r.warnOfDiscovery(err)
	case known && (e.Kind == discovery.Config || e.Kind == discovery.Plugin):
		r.Discovered = decision.DiscoveredNothing
		r.Warn(exit.Message{Msg: "cannot ask discovery, which a restart does not need", Details: []string{err.Error()}})
	case !known:
		r.Discovered = decision.DiscoveredNothing
		r.WarnInstead("cannot ask discovery", err)
	default:
		r.Discovered = decision.DiscoveredNothing
		r.Log.Info("discovery gave no answer in time; a restart does not need it", zap.String("seen", err.Error()))
	}
	r.WithoutDNS = true
}

// warnOfDiscovery reports an answer of discovery that does not fit the data.
func (r run) warnOfDiscovery(err error) {
	r.Warn(exit.Message{Msg: "discovery does not agree with the existing data", Details: []string{err.Error()}})
}

// schemeSwapped reports whether the URLs have the same hosts and ports, and http for https or the reverse.
func schemeSwapped(stored, wanted []string) bool {
	swap := strings.NewReplacer("http://", "https://", "https://", "http://")
	swapped := make([]string, 0, len(stored))
	for _, u := range stored {
		swapped = append(swapped, swap.Replace(u))
	}
	return hosturl.Same(swapped, wanted)
}

// NoteUnlisted records that this member's own URL was asked, because discovery does not list this node.
func (c *Check) NoteUnlisted(ctx context.Context, n *Node) {
	r := run{c, n}
	c.cached = r.cachePause(ctx)
	r.warnOfDiscovery(c.Mismatch)
}

// AwaitDiscovery waits while caches may still have old records, in which another member has this node's
// name or address. After that, discovery and the peers are due again.
func (c *Check) AwaitDiscovery(ctx context.Context, n *Node) error {
	c.missingUntil = c.cachedUntil()
	cause := "this member already answers at its own URL, from another machine"
	if c.Mismatch != nil {
		cause = c.Mismatch.Error()
	}
	return c.pause(ctx, n, c.cached, progress.Wait{For: "stale records to expire", Cause: cause})
}

// cachedUntil is when the first answer without this node expires: later answers of a cache have a
// shorter TTL.
func (c *Check) cachedUntil() time.Time {
	return cmp.Or(c.missingUntil, time.Now().Add(discovery.MaxTTL(c.lastLookup)))
}

// cachePause is how long to wait before records without this node are asked again; 0 if they are
// final, or if there is no time for that.
func (r run) cachePause(ctx context.Context) time.Duration {
	left := time.Until(r.cachedUntil())
	if left <= 0 || r.Dry {
		return 0
	}
	pause := min(peerset.RecheckAfter(discovery.MaxTTL(r.lastLookup)), max(left, peerset.MinRecheck))
	if deadline, limited := ctx.Deadline(); limited { // a last look that is cut off would hide what is known now
		pause = min(pause, time.Until(deadline)-peerset.QuickTime)
	}
	return max(pause, 0)
}

// warnOfDifferences reports differences between the data and the records that are no reason to
// refuse: a running cluster manages its own members.
func (r run) warnOfDifferences(c seed.Comparison, plan *seed.Plan) {
	self := r.State.Self
	if self.Name != c.Wanted.Name && (r.Etcd.Name == "" || r.Etcd.Name == self.Name) {
		r.Warn(exit.Message{
			Msg:     "discovery has another name for this member: the stored name is used",
			Details: []string{exit.Detail("stored", self.Name), exit.Detail("discovered", c.Wanted.Name)},
		})
	}
	if self.IsLearner {
		return
	}
	if len(c.Added)+len(c.Removed) > 0 {
		r.Warn(diagnosis.MembersDiffer(r.State, c, len(plan.Members)))
		return
	}
	for _, difference := range r.Etcd.Differences(*self, r.State.Members) {
		r.Warn(exit.Message{Msg: difference})
	}
}
