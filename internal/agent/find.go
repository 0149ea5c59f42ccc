package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

// Found is the answer of discovery, and which of the peers this node is.
type Found struct {
	Peers []discovery.Peer `json:"peers"`
	Self  int              `json:"self"` // index in Peers; -1: not found
	// Addr is the local address that made the match; invalid where a name did.
	Addr netip.Addr `json:"addr"`
}

// Peer returns this node's own entry.
func (f Found) Peer() discovery.Peer { return f.Peers[f.Self] }

// planFor is the plan for this member's directory. It refuses settings with which etcd would
// not start.
func (a *agent) planFor(found Found) (*seed.Plan, error) {
	if n := len(found.Peers); n > barrier.MaxMembers && a.Quorum != QuorumNone { // no peer would accept its answers
		return nil, settings("too-many-members", fmt.Sprintf("%s has %d members, and etcdinit starts at most %d; etcd works best with 3, 5 or 7", sourceWords(a.Source), n, barrier.MaxMembers), nil)
	}
	self := found.Peer()
	if err := a.clientPorts(found); err != nil {
		return nil, err
	}
	if err := a.Etcd.CheckListen(len(found.Peers), self.Addrs...); err != nil {
		return nil, err
	}
	if err := a.Etcd.CheckAdvertise(len(found.Peers), self.PeerURLs, self.ClientURLs); err != nil {
		return nil, err
	}
	plan, err := seed.New(a.spec(found))
	if err != nil {
		return nil, err
	}
	if err := a.Etcd.CheckInitialCluster(plan.Members); err != nil {
		return nil, err
	}
	return a.withContent(plan)
}

// clientPorts refuses a peer record with the port that this configuration has for clients. The
// configuration is the same on every node, so no peer answers there.
func (a *agent) clientPorts(found Found) error {
	env, self := a.env(), found.Peer()
	for i, p := range found.Peers {
		if env.ClientPort(p.Port) && (i == found.Self || p.Host != self.Host) {
			return &discovery.Error{Kind: discovery.Unusable, Msg: fmt.Sprintf("the record of peer %s has port %d (%s), which is the client port (listen-client-urls); a peer's record needs the peer port %d",
				p.Name, p.Port, strings.Join(p.PeerURLs, ", "), a.peerPorts()[0])}
		}
	}
	return nil
}

// dirSpec is the part of a seed's spec that does not depend on the members.
func (c *Config) dirSpec() seed.Spec {
	return seed.Spec{DataDir: c.Etcd.DataDir, WALDir: c.Etcd.WALDir, Token: c.Etcd.Token(), Owner: c.Owner}
}

func (a *agent) spec(f Found) seed.Spec {
	spec := a.dirSpec()
	spec.Self, spec.MaxLearners = f.Peer().Name, a.Etcd.MaxLearners
	for i, p := range f.Peers {
		m := seed.Member{Name: p.Name, PeerURLs: p.PeerURLs, ClientURLs: p.ClientURLs}
		if i == f.Self && len(a.Etcd.AdvertiseClients) > 0 {
			m.ClientURLs = slices.Clone(a.Etcd.AdvertiseClients)
			for j, raw := range m.ClientURLs {
				if u, err := hosturl.Parse(raw); err == nil { // etcd accepts other spellings
					m.ClientURLs[j] = u.String()
				}
			}
		}
		spec.Members = append(spec.Members, m)
	}
	return spec
}

// adviseOn warns of settings that work now but cause trouble later.
func (a *agent) adviseOn(f Found, plan *seed.Plan) {
	if n := len(f.Peers); n%2 == 0 {
		a.warn(fmt.Sprintf("even number of members (%d): it tolerates no more failures than %d would", n, n-1))
	}
	if a.Quorum == QuorumNone && a.Etcd.TokenIsDefault() {
		a.warn("initial-cluster-token is the default (" + a.Etcd.Token() + "): with --bootstrap-quorum=none, two clusters with equal peer URLs get equal IDs and mistake each other's members; set a new token for each new cluster")
	}
	if name := a.Etcd.Name; name != "" && name != plan.Self.Name {
		a.warn("name is " + name + " in etcd's configuration, the records name this member " + plan.Self.Name + ": the records' name is used")
	}
}

// findSelf waits for the complete peer set, then for this node's entry in it. This host or the
// records may get an address later. So a missing entry is final only at the deadline, unless
// waiting cannot help. If only the entry is missing, the peers are returned too, with Self -1.
func (a *agent) findSelf(ctx context.Context, provider discovery.Provider) (Found, error) {
	var mismatch error // from the last complete answer
	var last Found
	for {
		peers, err := a.awaitPeers(ctx, provider, func() { mismatch = nil })
		switch {
		case err != nil && errors.Is(ctx.Err(), context.Canceled):
			return Found{}, a.interrupted(err)
		case err != nil && mismatch != nil && ctx.Err() != nil:
			return last, atDeadline(mismatch)
		case err != nil:
			return Found{}, err
		}
		last = Found{Peers: peers, Self: -1}
		found, err := a.matchNew(peers)
		if err == nil {
			return found, nil
		}
		if !a.mayMatchLater(peers, err) {
			return last, atDeadline(err)
		}
		if mismatch == nil {
			a.Log.Info("this node is not among the peers yet: checking its own addresses every second, and the records again and again", zap.String("seen", err.Error()))
		}
		found, mismatch, err = a.watchOwnAddresses(ctx, peers, err)
		switch {
		case mismatch == nil:
			return found, nil
		case errors.Is(err, context.DeadlineExceeded):
			return last, atDeadline(mismatch)
		case err != nil:
			return Found{}, a.interrupted(err)
		}
	}
}

// mayMatchLater reports whether this node may be found later: the records may be stale, or an
// address of this host may still be missing.
func (a *agent) mayMatchLater(peers []discovery.Peer, err error) bool {
	if e, ok := errors.AsType[*discovery.Error](err); !ok || e.Kind != discovery.NotSelf && e.Kind != discovery.Retry {
		return false
	}
	told := a.SelfIP.IsValid() || a.SelfName != ""
	return discovery.MaxTTL(peers) > 0 || !told
}

// watchOwnAddresses checks whether new addresses of this host match a peer, until it is time
// to ask for the records again. It returns the entry, or the last mismatch and, if the time is
// over, why.
func (a *agent) watchOwnAddresses(ctx context.Context, peers []discovery.Peer, mismatch error) (found Found, last, over error) {
	again := time.Now().Add(discovery.BeforeDeadline(ctx, recheck(discovery.MaxTTL(peers))))
	for time.Now().Before(again) {
		d := min(recheckAddresses, max(time.Until(again), time.Millisecond))
		if err := a.sleep(ctx, d, progress.Wait{For: "this node's own record", Cause: mismatch.Error()}); err != nil {
			return Found{}, mismatch, err
		}
		var err error
		if found, err = a.matchNew(peers); err == nil {
			return found, nil, nil
		}
		mismatch = err
	}
	return Found{}, mismatch, nil
}

// recheck is when to ask for the records again. Caches may keep them for their TTL; 0 means
// that there is no TTL, and is no reason to ask often.
func recheck(ttl time.Duration) time.Duration {
	if ttl == 0 {
		return maxRecheck
	}
	return min(max(ttl, minRecheck), maxRecheck)
}

// atDeadline turns an error into its final form when the time is over.
func atDeadline(err error) error {
	e, ok := errors.AsType[*discovery.Error](err)
	if !ok || e.AtDeadline == 0 {
		return err
	}
	c := *e
	c.Kind = e.AtDeadline
	return &c
}

// interrupted says what is left after a signal.
func (a *agent) interrupted(cause error) error {
	what, why := a.waiting.last()
	if what != "" {
		what = " while waiting for " + what
	}
	if what != "" && why != "" && !strings.Contains(cause.Error(), why) {
		what += " (" + why + ")"
	}
	return fmt.Errorf("%w%s: %s", cause, what, a.committedWords())
}

// awaitPeers asks until the set is complete; short is called after each incomplete answer.
func (a *agent) awaitPeers(ctx context.Context, provider discovery.Provider, short func()) ([]discovery.Peer, error) {
	defer a.span("discover")()
	provider = a.hostNetwork(provider)
	return discovery.Await(ctx, provider, discovery.AwaitOptions{
		Size: a.Size,
		Env:  a.env(),
		OnProgress: func(p discovery.Progress) {
			if p.Err == nil {
				return // complete: there is nothing to wait for
			}
			short()
			want := "the"
			if p.Want > 0 {
				want = strconv.Itoa(p.Got) + " of " + strconv.Itoa(p.Want)
			}
			a.OnWait(progress.Wait{For: want + " peers", Left: p.Left, Next: p.Next, Attempt: p.Attempt, Cause: p.Err.Error()})
		},
	})
}

// listedElsewhere reports whether the data are this member's, and only its peer URL is an old one: with its
// address instead of its name, or, in a cluster of one, with http instead of https.
func (a *agent) listedElsewhere(c seed.Comparison, found Found) bool {
	return c.StoredSelf.Name == c.Wanted.Name && a.otherScheme() == "" &&
		(addressOf(c.StoredSelf.PeerURLs, found.Peer()) || a.disk == decision.DiskOurs && otherScheme(c.StoredSelf.PeerURLs, c.Wanted.PeerURLs))
}

// doubt is a reason to think that the data here do not belong to this node.
type doubt struct {
	refusal error
	lasts   time.Duration // how long it may take to go away by itself; 0: it is final
	wait    progress.Wait
}

func (a *agent) doubt(c seed.Comparison, plan *seed.Plan, found Found, running []barrier.PeerView) doubt {
	if words := a.otherScheme(); words != "" {
		d := doubt{refusal: schemeRefusal(words, running), wait: progress.Wait{For: "the running cluster", Cause: words}}
		if len(running) == 0 { // the others may be starting, too
			d.lasts = othersStart
		}
		return d
	}
	return doubt{
		refusal: a.foreignRefusal(c, plan, found.Peer(), running), lasts: discovery.MaxTTL(found.Peers), // caches may have the old addresses
		wait: progress.Wait{For: "stale records to expire", Cause: "the records name " + c.Wanted.Name + " for this address, the data are " + c.StoredSelf.Name + "'s"},
	}
}

// listing returns the etcds of this disk's cluster that list its member; moved: at the URLs that the
// records have for this node. Its own data learn of such a change only when it runs.
func (a *agent) listing(ctx context.Context, found Found, plan *seed.Plan) (running []barrier.PeerView, moved bool) {
	if a.disk != decision.DiskOurs {
		return nil, false
	}
	defer func(plan *seed.Plan, found *Found) { a.plan, a.found = plan, found }(a.plan, a.found)
	a.found = &found
	// At the URLs of the records, or, if nobody answers there, at those of the data.
	for _, a.plan = range []*seed.Plan{plan, a.planOf(a.state)} {
		view, err := a.askPeersOnce(ctx)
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
		a.warn("initial-cluster-token is " + a.Etcd.Token() + ", the data were made for " + stored + ": etcd no longer uses it, and the cluster ID keeps other clusters out")
	}
}

// storedToken is the token that the directory was made for, if that is known.
func (a *agent) storedToken() string {
	if r := a.state.Record; r != nil && r.Token != "" {
		return r.Token
	}
	return a.Etcd.Token()
}

// noContradiction stores why discovery did not count in this restart.
func (a *agent) noContradiction(found Found, err error) {
	switch e, known := errors.AsType[*discovery.Error](err); {
	case known && e.Kind == discovery.NotSelf && len(found.Peers) > 0:
		a.records, a.other = decision.RecordsNobody, err
		a.found = &found
	case known && e.Kind == discovery.Unusable:
		a.records = decision.RecordsSilent
		a.warn("discovery does not agree with the data that are here, which are kept: " + err.Error())
	default:
		a.records = decision.RecordsSilent
		a.Log.Info("discovery gave no answer in time; a restart does not need it", zap.String("seen", err.Error()))
	}
	a.messageEnd = ", DNS not used"
}

// findOnce asks once. With patience, it asks until the budget is used up if a part of the set
// is there and this node is not in it: on Kubernetes, a pod starts about a second before its
// own record appears. If the set is complete without this node, it returns the set with Self
// -1, and the error.
func (a *agent) findOnce(ctx context.Context, provider discovery.Provider, patient bool) (Found, error) {
	defer a.span("discover")()
	ctx, cancel := context.WithTimeout(ctx, restartBudget)
	defer cancel()
	return a.findNow(ctx, provider, patient)
}

func (a *agent) findNow(ctx context.Context, provider discovery.Provider, patient bool) (Found, error) {
	peers, err := a.peersNow(ctx, provider, patient)
	if err != nil {
		return Found{Peers: peers, Self: -1}, err
	}
	found, err := a.match(peers)
	if err != nil {
		return Found{Peers: peers, Self: -1}, err
	}
	return found, nil
}

// peersNow is the answer of findNow: the whole set, or a part of it with the error.
func (a *agent) peersNow(ctx context.Context, provider discovery.Provider, patient bool) ([]discovery.Peer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var last error
	var seen []discovery.Peer
	peers, err := discovery.Await(ctx, provider, discovery.AwaitOptions{Size: a.Size, Env: a.env(), AsSeen: true, OnProgress: func(p discovery.Progress) {
		last, seen = p.Err, p.Peers
		if patient && p.Got > 0 {
			if _, err := a.match(p.Peers); err != nil {
				return
			}
		}
		cancel()
	}})
	if err != nil {
		return seen, cmp.Or(last, err)
	}
	return peers, nil
}

// matchNew finds the entry of a node without data. Only its addresses and its name can tell.
func (a *agent) matchNew(peers []discovery.Peer) (Found, error) {
	found, err := a.match(peers)
	if err != nil {
		return Found{}, err
	}
	return found, a.checkSwapped(found)
}

// checkSwapped is the error for a node whose host name is another member's.
func (a *agent) checkSwapped(found Found) error {
	local, err := a.local()
	if err != nil {
		return err
	}
	return discovery.Swapped(found.Peers, found.Self, local)
}

// match finds this node's entry.
func (a *agent) match(peers []discovery.Peer) (Found, error) {
	local, err := a.local()
	if err != nil {
		return Found{}, err
	}
	a.Log.Debug("looking for this node among the peers", zap.Stringers("local", local.Addrs), zap.String("interface", a.Interface))
	i, err := discovery.MatchSelf(peers, local)
	if last := a.examined.Load(); err != nil && local.Name == "" && last != nil && last.Kind != seed.Empty {
		// if there are data, the name in them counts, not the one in the configuration
		local.NameHint = ""
		if other, oerr := discovery.MatchSelf(peers, local); oerr == nil {
			i, err = other, nil
		}
	}
	if err != nil {
		return Found{}, err
	}
	found := Found{Peers: peers, Self: i}
	candidates := local.Addrs
	if local.Explicit.IsValid() {
		candidates = []netip.Addr{local.Explicit}
	}
	for _, addr := range peers[i].Addrs {
		if slices.Contains(candidates, addr) {
			found.Addr = addr
			break
		}
	}
	return found, nil
}

// local is how this node can be recognised.
func (a *agent) local() (discovery.Local, error) {
	addrs, err := a.localAddrs(a.Interface)
	told := a.SelfName != "" || a.SelfIP.IsValid()
	if err != nil && (!told || a.Interface != "") {
		return discovery.Local{}, err // a node that was told which peer it is needs no list of its addresses
	}
	host, err := a.hostname()
	if err != nil {
		a.Log.Debug("hostname unknown", zap.Error(err)) // it only decides between equal matches
	}
	return discovery.Local{
		Interfaces: discovery.LocalInterfaces,

		Addrs:    addrs,
		Explicit: a.SelfIP,
		Name:     a.SelfName,
		NameHint: a.Etcd.Name,
		Hostname: host,
		Ports:    a.peerPorts(),
	}, nil
}

func (a *agent) env() discovery.Env {
	e := a.Etcd
	env := discovery.Env{
		Size:          a.Size,
		PeerScheme:    e.PeerTLS.Scheme(),
		ClientScheme:  e.ClientTLS.Scheme(),
		PeerPorts:     a.peerPorts(),
		MappedPorts:   a.SelfName != "" || a.SelfIP.IsValid(),
		ClientURLs:    e.AdvertiseClients,
		ServiceSuffix: e.DiscoverySRVName,
		DNSServers:    a.DNSServers,
		ResolvConf:    a.ResolvConf,
		Token:         e.Token(),
		PluginDirs:    a.PluginDirs,
		Pod:           a.Pod,
		Log:           a.Log,
	}
	switch {
	case a.SelfIP.IsValid():
		env.LocalAddrs = []netip.Addr{a.SelfIP}
	case a.Interface != "":
		addrs, err := a.localAddrs(a.Interface)
		if err != nil {
			a.Log.Debug("addresses of the interface unknown", zap.Error(err)) // match reports it
		}
		env.LocalAddrs = addrs
	}
	for _, l := range e.PublicListeners() {
		env.ClientListeners = append(env.ClientListeners, discovery.Listener{Scheme: l.Scheme, Port: l.Port})
	}
	return env
}

// peerPorts are the ports that this node's record may have: the port that was set for it, or
// etcd's advertised ports, or the ports that etcd listens on.
func (a *agent) peerPorts() []uint16 {
	if a.SelfPort != 0 {
		return []uint16{a.SelfPort}
	}
	var ports []uint16
	for _, raw := range a.Etcd.AdvertisePeerURLs {
		if u, err := hosturl.Parse(raw); err == nil {
			ports = append(ports, u.Port)
		}
	}
	if len(ports) > 0 {
		return ports
	}
	for _, l := range a.Etcd.PeerListeners() {
		ports = append(ports, l.Port)
	}
	return ports
}

// Discover returns the peers and which of them this node is. If the peers are known and this
// node is not among them, it returns both the peers, with Self -1, and the error: at once, or
// with Config.WaitForSelf at the deadline.
func Discover(ctx context.Context, cfg Config) (_ *Found, err error) {
	a := newAgent(cfg)
	defer func() { err = a.explainDiscovery(err) }()
	ctx, cancel := sleep.WithTimeout(ctx, a.Timeout)
	defer cancel()
	provider, err := a.Registry.Open(a.Source, a.env())
	if err != nil {
		return nil, err
	}
	if a.WaitForSelf {
		found, selfErr := a.findSelf(ctx, provider)
		if selfErr != nil && len(found.Peers) == 0 {
			return nil, selfErr
		}
		return &found, selfErr
	}
	peers, err := a.awaitPeers(ctx, provider, func() {})
	if err != nil {
		return nil, err
	}
	found, err := a.match(peers)
	if err != nil {
		return &Found{Peers: peers, Self: -1}, atDeadline(err)
	}
	if err := a.checkSwapped(found); err != nil {
		a.warn(err.Error()) // Init waits, unless there are data
	}
	return &found, nil
}
