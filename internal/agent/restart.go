package agent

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
	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/diagnosis"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/peerset"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/repair"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

const (
	// othersStart is how long the other members may take to answer if all are started at once.
	othersStart = 10 * time.Second
)

// findContradiction briefly asks discovery whether the data belongs to this node. No answer or a
// partial answer is no contradiction: a restart never depends on DNS. Once an answer has named another
// member, discovery is asked again and again, and only an answer that names this member ends the wait.
func (a *agent) findContradiction(ctx context.Context) error {
	a.plan = a.planOf(a.state)
	before := a.mismatch
	a.stored, a.mismatch = true, nil
	a.otherTokenUsed()
	provider, err := a.finder().Open()
	if err != nil && (a.disk == decision.DiskOurs || a.disk == decision.DiskUsed) { // a plugin may be missing
		a.noContradiction(peerset.Set{}, err)
		return nil
	}
	if err != nil {
		return err
	}
	// Other members may be waiting for a pending seed, so this does not wait.
	patient := a.disk == decision.DiskOurs
	var d doubt
	var final time.Time // when the doubt becomes final; zero: there is none yet
	for {
		found, err := a.lookUpStored(ctx, provider, patient)
		var plan *seed.Plan
		var planErr error
		if err == nil {
			plan, planErr = seed.New(a.spec(found))
		}
		switch {
		case sleep.Canceled(ctx):
			return a.interrupted(context.Cause(ctx))
		case plan == nil && a.mismatch != nil && !a.namesStored(found.Peers):
			if again, err := a.awaitAnswer(ctx, d, final, a.dry); !again {
				return err
			}
			continue
		case err != nil:
			a.mismatch = nil
			a.noContradiction(found, err)
			if !a.missing.IsZero() && before != nil && a.discovered == decision.DiscoveredNothing { // what was seen before this look stands
				a.discovered, a.mismatch = decision.DiscoveredNobody, before
			}
			if words := a.facts().WrongScheme(); words != "" {
				a.warn(words + " unless the cluster has a new URL for it")
			}
			return nil
		case planErr != nil: // a restart never depends on discovery
			a.discovered, a.mismatch = decision.DiscoveredNothing, nil
			a.warnOfDiscovery(planErr)
			return nil
		}
		c := a.state.Compare(plan)
		if c.SameMember {
			a.found, a.discovered, a.mismatch = &found, decision.DiscoveredSelf, nil
			a.warnOfDifferences(c, plan)
			return nil
		}
		running, moved := a.listing(ctx, found, plan)
		if moved {
			a.found, a.discovered, a.mismatch = &found, decision.DiscoveredSelf, nil
			a.Log.Info("this member's peer URL was changed in the running cluster while it was down", zap.Strings("peer_urls", plan.Self.PeerURLs))
			return nil
		}
		if a.listedElsewhere(c, found) {
			a.found, a.discovered, a.mismatch = &found, decision.DiscoveredSelf, nil
			a.warnOf(exit.Message{
				Msg: "this member's stored peer URL differs from the discovered one",
				Details: []string{
					exit.Detail("stored", strings.Join(c.StoredSelf.PeerURLs, ",")),
					exit.Detail("discovered", strings.Join(plan.Self.PeerURLs, ",")),
				},
				Hints: []string{"when the cluster runs, update the URL: " + a.updateCommand(plan.Self.PeerURLs)},
			})
			return nil
		}
		d = a.doubt(c, plan, found, running)
		a.mismatch = d.refusal
		if final.IsZero() {
			final = time.Now().Add(max(d.lasts, peerset.MinRecheck))
		}
		if d.late {
			a.warnOf(exit.Describe(d.refusal)) // without a --timeout, no error would ever show the way out
		}
		if again, err := a.awaitAnswer(ctx, d, final, false); !again {
			return err
		}
	}
}

// namesStored reports whether an answer, which may be partial, has the stored member at this node.
func (a *agent) namesStored(peers []discovery.Peer) bool {
	found, err := a.finder().Match(peers)
	return err == nil && barrier.ShareURL(found.Peer().PeerURLs, a.state.Self.PeerURLs)
}

// awaitAnswer pauses before discovery is asked again. If the wait is over, the doubt stands. If the
// directory has changed, the loop starts anew.
func (a *agent) awaitAnswer(ctx context.Context, d doubt, final time.Time, over bool) (again bool, err error) {
	pause := peerset.RecheckAfter(d.lasts)
	if left := time.Until(final); !d.late {
		pause, over = min(pause, max(left, peerset.MinRecheck)), over || d.lasts == 0 || left <= 0
	}
	if !over && ctx.Err() == nil {
		if err = a.sleep(ctx, discovery.BeforeDeadline(ctx, pause), d.wait); err == nil {
			return a.dry || a.unchanged(), nil // the right volume may have been mounted
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			return false, a.interrupted(err)
		}
	}
	a.discovered = decision.DiscoveredOther
	return false, nil
}

// listedElsewhere reports whether the data are this member's, and only its peer URL is an old one: with its
// address instead of its name, or, in a cluster of one, with http instead of https.
func (a *agent) listedElsewhere(c seed.Comparison, found peerset.Set) bool {
	return c.StoredSelf.Name == c.Wanted.Name && a.facts().WrongScheme() == "" &&
		(diagnosis.AddressOf(c.StoredSelf.PeerURLs, found.Peer()) ||
			a.disk == decision.DiskOurs && schemeSwapped(c.StoredSelf.PeerURLs, c.Wanted.PeerURLs))
}

// doubt is a reason to think that the data here do not belong to this node.
type doubt struct {
	refusal error
	lasts   time.Duration // how long it may take to go away by itself; 0: it is final
	late    bool          // DNS may be corrected at any time, so only --timeout ends the wait
	wait    progress.Wait
}

func (a *agent) doubt(c seed.Comparison, plan *seed.Plan, found peerset.Set, running []barrier.PeerView) doubt {
	if words := a.facts().WrongScheme(); words != "" {
		d := doubt{refusal: diagnosis.SchemeRefusal(words, running), wait: progress.Wait{For: "the running cluster", Cause: words}}
		if len(running) == 0 { // the others may be starting, too
			d.lasts = othersStart
		}
		return d
	}
	refusal := a.facts().ForeignData(c, plan, found.Peer(), running)
	if len(running) == 0 && a.allMoved(plan) {
		refusal = a.facts().AllMoved(c)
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
	if d.late = !a.dry && a.mayBeLate(c, found); d.late {
		exit.Refusal(refusal).Status = exit.Disagree
	}
	return d
}

// mayBeLate reports whether a correction of DNS can end a contradiction. A TTL says nothing about how
// soon a record is updated.
func (a *agent) mayBeLate(c seed.Comparison, found peerset.Set) bool {
	self := found.Peer()
	_, notAnAddress := netip.ParseAddr(self.Host)
	fromDNS := self.TTL > 0 || notAnAddress != nil && found.Addr.IsValid()
	switch sameName := c.Wanted.Name == c.StoredSelf.Name; {
	case a.state.PackageDefault, diagnosis.AddressOf(c.StoredSelf.PeerURLs, self), sameName && a.state.Pending:
		return false // the data is at fault
	case !sameName && a.Discovery.SelfName != "":
		return false
	}
	return fromDNS
}

// allMoved reports whether discovery has this member under its stored name, and none of the stored URLs.
func (a *agent) allMoved(plan *seed.Plan) bool {
	kept := slices.ContainsFunc(a.state.Members, func(stored seed.Member) bool {
		return slices.ContainsFunc(plan.Members, func(m seed.Member) bool { return barrier.ShareURL(stored.PeerURLs, m.PeerURLs) })
	})
	return !kept && a.disk == decision.DiskOurs && len(a.state.Members) > 1 && a.state.Self.Name == plan.Self.Name
}

// listing returns the etcds of this disk's cluster that list its member; moved: at the URLs that the
// records have for this node. Its own data learn of such a change only when it runs.
func (a *agent) listing(ctx context.Context, found peerset.Set, plan *seed.Plan) (running []barrier.PeerView, moved bool) {
	if a.disk != decision.DiskOurs {
		return nil, false
	}
	// At the URLs of the records, or, if nobody answers there, at those of the data.
	for _, asked := range []*seed.Plan{plan, a.plan} {
		view, err := a.askOnce(ctx, asked, found.Peers)
		if err != nil {
			return nil, false
		}
		for _, p := range view.Peers {
			i := slices.IndexFunc(p.Last.Members, func(l barrier.Member) bool { return l.ID == a.state.MemberID.String() })
			if p.Last.Kind == barrier.Etcd && p.Last.ClusterID == a.state.ClusterID.String() && i >= 0 {
				running, moved = append(running, p), moved || hosturl.Same(p.Last.Members[i].PeerURLs, plan.Self.PeerURLs)
			}
		}
		if len(running) > 0 {
			break
		}
	}
	return running, moved
}

// otherTokenUsed warns if the token is not the one that the data were made for. It needs no
// discovery.
func (a *agent) otherTokenUsed() {
	if stored := a.storedToken(); stored != a.Etcd.Token() {
		a.warnOf(exit.Message{
			Msg: "initial-cluster-token differs from the stored one, and has no effect on existing data",
			Details: []string{
				exit.Detail("configured", a.Etcd.Token()),
				exit.Detail("stored", stored),
			},
		})
	}
}

// storedToken is the token that the directory was made for, if that is known.
func (a *agent) storedToken() string {
	if r := a.state.Record; r != nil && r.Token != "" {
		return r.Token
	}
	return a.Etcd.Token()
}

// lookUpStored is one lookup for a directory with data. An answer with more peers than --size is
// rejected by discovery, but its size does not matter for the question of which member this node is.
// It is therefore fetched again without that limit, and counts if it contradicts the data.
func (a *agent) lookUpStored(ctx context.Context, provider discovery.Provider, patient bool) (peerset.Set, error) {
	found, err := a.findOnce(ctx, provider, patient)
	seen := found.Peers
	e, known := errors.AsType[*discovery.Error](err)
	if known && e.Kind == discovery.Unusable && a.disk == decision.DiskOurs && a.RestartCheck != decision.CheckOff {
		seen = a.lookUpAnySize(ctx)
		if size := a.Discovery.Size; size > 0 && len(seen) > size {
			if self, matchErr := a.finder().Match(seen); matchErr == nil && !barrier.ShareURL(self.Peer().PeerURLs, a.state.Self.PeerURLs) {
				found, err = self, nil
			}
		}
	}
	if len(seen) > 0 {
		a.lastLookup = seen
	}
	return found, err
}

// lookUpAnySize returns the peers that discovery has now, however many they are.
func (a *agent) lookUpAnySize(ctx context.Context) []discovery.Peer {
	finder := a.finder()
	finder.Size = barrier.MaxMembers
	provider, err := finder.Open()
	if err != nil {
		return nil
	}
	found, _ := finder.Quick(ctx, provider, false) // the error says that fewer peers were found
	return found.Peers
}

// isNotSelf reports whether discovery has a complete answer that lacks this node.
func isNotSelf(found peerset.Set, err error) bool {
	e, ok := errors.AsType[*discovery.Error](err)
	return ok && e.Kind == discovery.NotSelf && len(found.Peers) > 0
}

// noContradiction stores why discovery did not count in this restart.
func (a *agent) noContradiction(found peerset.Set, err error) {
	switch e, known := errors.AsType[*discovery.Error](err); {
	case isNotSelf(found, err):
		a.discovered, a.mismatch = decision.DiscoveredNobody, err
		a.found = &found
	case known && e.Kind == discovery.Unusable:
		a.discovered = decision.DiscoveredNothing
		a.warnOfDiscovery(err)
	case known && (e.Kind == discovery.Config || e.Kind == discovery.Plugin):
		a.discovered = decision.DiscoveredNothing
		a.warnOf(exit.Message{Msg: "cannot ask discovery, which a restart does not need", Details: []string{err.Error()}})
	default:
		a.discovered = decision.DiscoveredNothing
		a.Log.Info("discovery gave no answer in time; a restart does not need it", zap.String("seen", err.Error()))
	}
	a.messageEnd = ", DNS not used"
}

// warnOfDiscovery reports an answer of discovery that does not fit the data.
func (a *agent) warnOfDiscovery(err error) {
	a.warnOf(exit.Message{Msg: "discovery does not agree with the existing data", Details: []string{err.Error()}})
}

// updateCommand changes this member's peer URLs in its cluster.
func (a *agent) updateCommand(peerURLs []string) string {
	return repair.Update(a.Commands.Etcdctl(a.Etcd.OwnClientURLs()), a.state.MemberID.String(), peerURLs)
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

// probeOwn asks which process answers at this member's own URL. The records do not have this
// node, so its disk may be a copy.
func (a *agent) probeOwn(ctx context.Context) error {
	view, err := a.askOnce(ctx, a.plan, a.found.Peers)
	if err != nil {
		return err
	}
	a.view, a.asked, a.cached = view, true, a.cachePause(ctx)
	a.warnOfDiscovery(a.mismatch)
	return nil
}

// awaitDiscovery waits while caches may still have old records, in which another member has this node's
// name or address. Then the loop asks for them again.
func (a *agent) awaitDiscovery(ctx context.Context) error {
	a.missing = a.cachedUntil()
	cause := "this member already answers at its own URL, from another machine"
	if a.mismatch != nil {
		cause = a.mismatch.Error()
	}
	if a.sleep(ctx, a.cached, progress.Wait{For: "stale records to expire", Cause: cause}) == nil {
		a.discovered, a.asked, a.peerCheck.stale = decision.DiscoveredUnasked, false, true
	} else if !sleep.Expired(ctx) {
		return a.stopped(ctx)
	}
	return nil
}

// cachedUntil is when the first answer without this node expires: later answers of a cache have a
// shorter TTL.
func (a *agent) cachedUntil() time.Time {
	return cmp.Or(a.missing, time.Now().Add(discovery.MaxTTL(a.lastLookup)))
}

// cachePause is how long to wait before records without this node are asked again; 0 if they are
// final, or if there is no time for that.
func (a *agent) cachePause(ctx context.Context) time.Duration {
	left := time.Until(a.cachedUntil())
	if left <= 0 || a.dry {
		return 0
	}
	pause := min(peerset.RecheckAfter(discovery.MaxTTL(a.lastLookup)), max(left, peerset.MinRecheck))
	if deadline, limited := ctx.Deadline(); limited { // a last look that is cut off would hide what is known now
		pause = min(pause, time.Until(deadline)-peerset.QuickTime)
	}
	return max(pause, 0)
}

// Check compares a valid directory with discovery, as a restart does, and with the running
// members, and writes nothing. It returns the warnings. A seed that is not released is no error.
func Check(ctx context.Context, node Node, state *seed.State) ([]string, error) {
	a := newAgent(Config{Node: node})
	a.dry, a.unlimited, a.peerCheck.limit = true, ctx, barrier.RoundTime
	ctx, cancel := sleep.WithTimeout(ctx, a.Timeout)
	defer cancel()
	a.warnOfConfig()
	defer func() { _ = a.close(nil) }() // only a goroutine was started
	a.setState(state)
	for {
		out := decision.Decide(a.input(sleep.Expired(ctx)))
		if out.Step == decision.StepOpenBarrier {
			return a.warnings, nil
		}
		if done, err := a.act(ctx, out); done || err != nil {
			return a.warnings, err
		}
	}
}
