package restartcheck

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/panics"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/verdict"
	"github.com/etcdinit/etcdinit/seed"
)

// RoundTime is how long unreachable peers can delay a restart.
const RoundTime = 350 * time.Millisecond

// peerRound is the result of asking the peers.
type peerRound struct {
	of     *seed.State // the state of the directory that the other fields are about
	stale  bool        // the peers must be asked again
	result verdict.Result
	notes  seed.Notes

	removedSince time.Duration // when the removal was first proven, since boot
	rejoin       decision.Rejoin
	obstacle     string // why the node does not join again now, although --if-running allows it
}

// Verdict is the result of the last round about the given directory, for the decision table.
func (c *Check) Verdict(state *seed.State) decision.Restart {
	switch {
	case c.RoundTime == 0:
		return decision.Restart{}
	case c.peers.of != state, c.peers.stale:
		return decision.Restart{Due: true}
	}
	return decision.Restart{Verdict: c.peers.result.Verdict, Rejoin: c.peers.rejoin}
}

// LastVerdict is the result of the last round about the given directory, even if another round is due.
func (c *Check) LastVerdict(state *seed.State) verdict.Verdict {
	if c.peers.of != state {
		return verdict.Start
	}
	return c.peers.result.Verdict
}

// Obstacle is why a removed member does not join again now, or "".
func (c *Check) Obstacle() string { return c.peers.obstacle }

// AskPeers asks the peers once about the data in the directory. --timeout does not cut the round short,
// because that would turn a slow discovery into an unchecked start. unlimited is ctx without it.
func (c *Check) AskPeers(ctx, unlimited context.Context, n *Node) error {
	return run{c, n}.askPeers(ctx, unlimited)
}

func (r run) askPeers(ctx, unlimited context.Context) error {
	c := &r.peers
	if c.of != r.State {
		*c = peerRound{of: r.State}
	}
	if r.Disk == decision.DiskRemoved {
		r.findRemoved(ctx)
	}
	var err error
	if c.notes, err = seed.ReadNotes(r.State.DataDir); err != nil {
		return err
	}
	disk := r.restartDisk()
	peers := r.askEtcds(unlimited, disk)
	r.warnOfOldPeers(peers)
	result := verdict.Decide(disk, peers)
	if sleep.Canceled(ctx) {
		return context.Cause(ctx)
	}
	if c.result.Verdict != verdict.Removed || c.result.Proof != verdict.Proven {
		c.removedSince = r.Clock()
	}
	c.result = result
	c.stale = false
	c.rejoin, c.obstacle = r.mayRejoin()
	if c.result.Verdict == verdict.Duplicate {
		r.cached = r.cachePause(ctx)
	}
	if c.result.Verdict == verdict.Contested {
		r.Warn(r.Facts.Contested(c.result))
	}
	if c.obstacle != "" && c.rejoin == decision.RejoinNever && r.Joins {
		r.Warn(exit.Message{Msg: "this node cannot join again by itself", Details: []string{exit.Detail("reason", c.obstacle)}})
	}
	return nil
}

func (r run) restartDisk() verdict.Disk {
	s := r.State
	d := verdict.Disk{Cluster: s.ClusterID.String(), Member: s.MemberID.String(), PeerURLs: r.storedURLs(), Pristine: s.Pristine}
	d.JustRestored = s.JustRestored
	d.Removed = r.Disk == decision.DiskRemoved
	if r.Discovered == decision.DiscoveredSelf {
		d.PeerURLs = slices.Concat(d.PeerURLs, r.Found.Peer().PeerURLs)
	}
	if rec := s.Record; rec != nil && rec.Restored != nil && rec.Restored.Rebirth != nil {
		d.Predecessor = rec.Restored.Rebirth.Of.ClusterID.String()
	}
	for _, id := range r.peers.notes.ReplacedBy {
		d.ReplacedBy = append(d.ReplacedBy, id.String())
	}
	return d
}

// storedURLs are the member's peer URLs according to its data. A removed member's data may lack them.
func (r run) storedURLs() []string {
	switch s := r.State; {
	case s.Self != nil:
		return s.Self.PeerURLs
	case s.Record != nil:
		return s.Record.PeerURLs
	}
	return nil
}

// restartPeers merges the stored members with the discovered peers.
func restartPeers(d verdict.Disk, stored []seed.Member, discovered []discovery.Peer, fromSource bool) (peers []verdict.Peer) {
	for _, m := range stored {
		peers = append(peers, verdict.Peer{Name: m.Name, URLs: m.PeerURLs, Stored: true, Voter: !m.IsLearner})
	}
	for _, p := range discovered {
		i := slices.IndexFunc(peers, func(known verdict.Peer) bool { return hosturl.Share(known.URLs, p.PeerURLs) })
		if i < 0 {
			i, peers = len(peers), append(peers, verdict.Peer{Name: p.Name, URLs: p.PeerURLs})
		}
		peers[i].Discovered = true
		peers[i].FromSource = fromSource
	}
	for i := range peers {
		peers[i].Own = hosturl.Share(peers[i].URLs, d.PeerURLs)
	}
	return peers
}

// storedHosts are the hosts that etcd will connect to.
func storedHosts(peers []verdict.Peer) (hosts []string) {
	for _, p := range peers {
		for _, u := range p.URLs {
			if p.Stored && !p.Own {
				hosts = append(hosts, hosturl.Host(u))
			}
		}
	}
	return hosts
}

// askEtcds asks all peers in parallel, until the start is settled or the time is over.
func (r run) askEtcds(ctx context.Context, d verdict.Disk) []verdict.Peer {
	defer r.Span("peers")()
	peers := restartPeers(d, r.State.Members, r.lastLookup, !r.Finder.FromInitialCluster())
	prober := r.Prober
	if prober.Dial == nil {
		prober.Dial = r.Finder.DialAsEtcd(r.lastLookup, storedHosts(peers))
	}
	ask, err := prober.Etcds()
	if err != nil {
		r.WarnInstead("cannot ask the peers", err)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.RoundTime)
	defer cancel()
	type answer struct {
		peer int
		barrier.EtcdAnswer
		err error
	}
	answers := make(chan answer, len(peers))
	for i, p := range peers {
		peers[i].Pending = true
		go func() {
			got := answer{peer: i}
			got.err = panics.Catch(func() error {
				got.EtcdAnswer = ask(ctx, p.URLs, barrier.Question{Cluster: d.Cluster, Member: d.Member, OwnURL: p.Own})
				return nil
			})
			answers <- got
		}()
	}
	for range peers {
		got := <-answers
		if got.err != nil {
			r.WarnInstead("cannot ask "+peers[got.peer].Name, got.err)
		}
		got.IsMember = got.IsMember && !r.isOwnAddr(got.Addr) // verify may be given a backup of the etcd that runs here
		peers[got.peer].Answer, peers[got.peer].Pending = got.EtcdAnswer, false
		if verdict.Settled(d, peers) {
			cancel()
		}
	}
	return peers
}

// isOwnAddr reports whether host:port has the address of this host by which discovery has recognised it.
// An address from --self-ip does not count, because a clone has the same flag.
func (r run) isOwnAddr(hostPort string) bool {
	addr, err := netip.ParseAddrPort(hostPort)
	if err != nil || r.Discovered != decision.DiscoveredSelf || addr.Addr().Unmap() != r.Found.Addr {
		return false
	}
	local, err := r.Finder.Local()
	return err == nil && slices.Contains(local.Addrs, r.Found.Addr)
}

// Refusal returns the error for a rule that rests on the peers' answers, or nil for any other rule.
func (c *Check) Refusal(rule decision.Rule, n *Node) error {
	f, result := n.Facts, c.peers.result
	switch rule {
	case decision.RuleCopyRuns:
		return f.RunsElsewhere(result)
	case decision.RuleRemovedWhileDown:
		return f.RemovedByPeers(result)
	case decision.RuleRejoinWait:
		return f.RejoinPending(result, c.peers.obstacle, n.Joins)
	case decision.RuleRolledBack:
		return f.RolledBack(result)
	case decision.RuleClusterReplaced:
		if err := (run{c, n}).noteReplaced(); err != nil {
			n.Warn(exit.Message{Msg: "cannot record this refusal, so a retry may start the old data", Details: []string{err.Error()}})
		}
		return f.ClusterReplaced(result)
	default:
		return nil
	}
}

func (r run) noteReplaced() error {
	if r.Dry {
		return nil
	}
	id, err := types.IDFromString(r.peers.result.Cluster())
	if err != nil {
		return err
	}
	return seed.NoteReplaced(r.State.DataDir, id)
}
