package agent

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/restart"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

// restartRoundTime is how long unreachable peers can delay a restart.
const restartRoundTime = 350 * time.Millisecond

// peerCheck is the state of the check in docs/design/restart.md.
type peerCheck struct {
	limit time.Duration // of a round; 0 turns the check off

	of     *seed.State // the state of the directory that the other fields are about
	stale  bool        // the peers must be asked again
	result restart.Result
	notes  seed.Notes

	removedSince time.Duration // when the removal was first proven, since boot
	rejoin       decision.Rejoin
	obstacle     string // why the node does not join again now, although --if-running allows it
}

// restartInput is the state of the check, for the decision.
func (a *agent) restartInput() decision.Restart {
	c := &a.peerCheck
	switch {
	case c.limit == 0, a.seeded, a.disk == decision.DiskRemoved && !a.joins():
		return decision.Restart{}
	case c.of != a.state, c.stale:
		return decision.Restart{Due: true}
	}
	return decision.Restart{Verdict: c.result.Verdict, Rejoin: c.rejoin}
}

// checkPeers asks the peers once about the data in the directory. --timeout does not cut the round
// short, because that would turn a slow discovery into an unchecked start.
func (a *agent) checkPeers(ctx context.Context) error {
	c := &a.peerCheck
	if c.of != a.state {
		*c = peerCheck{limit: c.limit, of: a.state}
	}
	if a.disk == decision.DiskRemoved {
		a.findRemoved(ctx)
	}
	var err error
	if c.notes, err = seed.ReadNotes(a.state.DataDir); err != nil {
		return err
	}
	disk := a.restartDisk()
	peers := a.askEtcds(a.unlimited, disk)
	a.warnOfOldPeers(peers)
	result := restart.Decide(disk, peers)
	if sleep.Canceled(ctx) {
		return a.interrupted(context.Cause(ctx))
	}
	if c.result.Verdict != restart.Removed || c.result.Proof != restart.Proven {
		c.removedSince = a.clock()
	}
	c.result = result
	c.stale = false
	c.rejoin, c.obstacle = a.mayRejoin()
	if c.result.Verdict == restart.Duplicate {
		a.cached = a.cachePause(ctx)
	}
	if c.result.Verdict == restart.Contested {
		a.warnOf(a.facts().Contested(c.result))
	}
	if c.obstacle != "" && c.rejoin == decision.RejoinNever && a.joins() {
		a.warnOf(exit.Message{Msg: "this node cannot join again by itself", Details: []string{exit.Detail("reason", c.obstacle)}})
	}
	return nil
}

func (a *agent) restartDisk() restart.Disk {
	s := a.state
	d := restart.Disk{Cluster: s.ClusterID.String(), Member: s.MemberID.String(), PeerURLs: a.storedURLs(), Pristine: s.Pristine}
	d.Removed = a.disk == decision.DiskRemoved
	if a.discovered == decision.DiscoveredSelf {
		d.PeerURLs = slices.Concat(d.PeerURLs, a.found.Peer().PeerURLs)
	}
	if r := s.Record; r != nil && r.Restored != nil && r.Restored.Rebirth != nil {
		d.Predecessor = r.Restored.Rebirth.Of.ClusterID.String()
	}
	for _, id := range a.peerCheck.notes.ReplacedBy {
		d.ReplacedBy = append(d.ReplacedBy, id.String())
	}
	return d
}

// storedURLs are the member's peer URLs according to its data. A removed member's data may lack them.
func (a *agent) storedURLs() []string {
	switch s := a.state; {
	case s.Self != nil:
		return s.Self.PeerURLs
	case s.Record != nil:
		return s.Record.PeerURLs
	}
	return nil
}

// restartPeers merges the stored members with the discovered peers.
func restartPeers(d restart.Disk, stored []seed.Member, discovered []discovery.Peer) (peers []restart.Peer) {
	for _, m := range stored {
		peers = append(peers, restart.Peer{Name: m.Name, URLs: m.PeerURLs, Stored: true, Voter: !m.IsLearner})
	}
	for _, p := range discovered {
		i := slices.IndexFunc(peers, func(known restart.Peer) bool { return barrier.ShareURL(known.URLs, p.PeerURLs) })
		if i < 0 {
			i, peers = len(peers), append(peers, restart.Peer{Name: p.Name, URLs: p.PeerURLs})
		}
		peers[i].Discovered = true
	}
	for i := range peers {
		peers[i].Own = barrier.ShareURL(peers[i].URLs, d.PeerURLs)
	}
	return peers
}

// storedHosts are the hosts that etcd will connect to.
func storedHosts(peers []restart.Peer) (hosts []string) {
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
func (a *agent) askEtcds(ctx context.Context, d restart.Disk) []restart.Peer {
	defer a.span("peers")()
	peers := restartPeers(d, a.state.Members, a.lastLookup)
	dial := a.dial
	if dial == nil {
		dial = a.Discovery.DialAsEtcd(a.lastLookup, storedHosts(peers))
	}
	ask, err := barrier.Prober{TLS: a.peerTLS(a.EtcdVersion), Dial: dial, Log: a.Log}.Etcds()
	if err != nil {
		a.Log.Info("cannot ask the peers before the restart", zap.Error(err))
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, a.peerCheck.limit)
	defer cancel()
	type answer struct {
		peer int
		barrier.EtcdAnswer
	}
	answers := make(chan answer, len(peers))
	for i, p := range peers {
		peers[i].Pending = true
		go func() {
			answers <- answer{i, ask(ctx, p.URLs, barrier.Question{Cluster: d.Cluster, Member: d.Member, OwnURL: p.Own})}
		}()
	}
	for range peers {
		got := <-answers
		got.IsMember = got.IsMember && !a.isOwnAddr(got.Addr) // verify may be given a backup of the etcd that runs here
		peers[got.peer].Answer, peers[got.peer].Pending = got.EtcdAnswer, false
		if restart.Settled(d, peers) {
			cancel()
		}
	}
	return peers
}

// isOwnAddr reports whether host:port has the address of this host by which discovery has recognised it.
// An address from --self-ip does not count, because a clone has the same flag.
func (a *agent) isOwnAddr(hostPort string) bool {
	addr, err := netip.ParseAddrPort(hostPort)
	if err != nil || a.discovered != decision.DiscoveredSelf || addr.Addr().Unmap() != a.found.Addr {
		return false
	}
	local, err := a.finder().Local()
	return err == nil && slices.Contains(local.Addrs, a.found.Addr)
}

// refuse returns the error for a decision that ends the run.
func (a *agent) refuse(ctx context.Context, out decision.Outcome) error {
	c, f := &a.peerCheck, a.facts()
	switch out.Rule {
	case decision.RuleCopyRuns:
		return f.RunsElsewhere(c.result)
	case decision.RuleRemovedWhileDown:
		return f.RemovedByPeers(c.result)
	case decision.RuleRejoinWait:
		return f.RejoinPending(c.result, c.obstacle, a.joins())
	case decision.RuleRolledBack:
		return f.RolledBack(c.result)
	case decision.RuleClusterReplaced:
		if err := a.noteReplaced(); err != nil {
			a.warnOf(exit.Message{Msg: "cannot record this refusal, so a retry may start the old data", Details: []string{err.Error()}})
		}
		return f.ClusterReplaced(c.result)
	case decision.RuleUnlistedCaller:
		return f.UnlistedCaller(a.caller)
	default:
		return a.refusal(ctx, out)
	}
}

func (a *agent) noteReplaced() error {
	if a.dry {
		return nil
	}
	id, err := types.IDFromString(a.peerCheck.result.Cluster())
	if err != nil {
		return err
	}
	return seed.NoteReplaced(a.state.DataDir, id)
}
