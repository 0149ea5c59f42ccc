package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/diagnosis"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/peerset"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/seed"
)

// planFor is the plan for this member's directory. It refuses settings with which etcd would
// not start.
func (a *agent) planFor(found peerset.Set) (*seed.Plan, error) {
	if n := len(found.Peers); n > barrier.MaxMembers && a.Quorum != QuorumNone { // no peer would accept its answers
		return nil, settings("too-many-members", fmt.Sprintf("%s has %d members, and etcdinit starts at most %d; etcd works best with 3, 5 or 7", diagnosis.SourceName(a.Discovery.Source), n, barrier.MaxMembers), nil)
	}
	self := found.Peer()
	if err := a.finder().CheckPorts(found); err != nil {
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

// dirSpec is the part of a seed's spec that does not depend on the members.
func (c *Config) dirSpec() seed.Spec {
	return seed.Spec{DataDir: c.Etcd.DataDir, WALDir: c.Etcd.WALDir, Token: c.Etcd.Token(), Owner: c.Owner}
}

func (a *agent) spec(f peerset.Set) seed.Spec {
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
func (a *agent) adviseOn(f peerset.Set, plan *seed.Plan) {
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

// interrupted says what is left after a signal.
func (a *agent) interrupted(cause error) error {
	what, why := a.waiting.last()
	if what != "" {
		what = " while waiting for " + what
	}
	if what != "" && why != "" && !strings.Contains(cause.Error(), why) {
		what += " (" + why + ")"
	}
	return fmt.Errorf("%w%s: %s", cause, what, a.facts().Committed())
}

// listedElsewhere reports whether the data are this member's, and only its peer URL is an old one: with its
// address instead of its name, or, in a cluster of one, with http instead of https.
func (a *agent) listedElsewhere(c seed.Comparison, found peerset.Set) bool {
	return c.StoredSelf.Name == c.Wanted.Name && a.facts().WrongScheme() == "" &&
		(diagnosis.AddressOf(c.StoredSelf.PeerURLs, found.Peer()) || a.disk == decision.DiskOurs && schemeSwapped(c.StoredSelf.PeerURLs, c.Wanted.PeerURLs))
}

// doubt is a reason to think that the data here do not belong to this node.
type doubt struct {
	refusal error
	lasts   time.Duration // how long it may take to go away by itself; 0: it is final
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
	return doubt{
		refusal: a.facts().ForeignData(c, plan, found.Peer(), running), lasts: discovery.MaxTTL(found.Peers), // caches may have the old addresses
		wait: progress.Wait{For: "stale records to expire", Cause: "the records name " + c.Wanted.Name + " for this address, the data are " + c.StoredSelf.Name + "'s"},
	}
}

// listing returns the etcds of this disk's cluster that list its member; moved: at the URLs that the
// records have for this node. Its own data learn of such a change only when it runs.
func (a *agent) listing(ctx context.Context, found peerset.Set, plan *seed.Plan) (running []barrier.PeerView, moved bool) {
	if a.disk != decision.DiskOurs {
		return nil, false
	}
	defer func(plan *seed.Plan, found *peerset.Set) { a.plan, a.found = plan, found }(a.plan, a.found)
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
func (a *agent) noContradiction(found peerset.Set, err error) {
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

// schemeSwapped reports whether the URLs have the same hosts and ports, and http for https or the reverse.
func schemeSwapped(stored, wanted []string) bool {
	swap := strings.NewReplacer("http://", "https://", "https://", "http://")
	swapped := make([]string, 0, len(stored))
	for _, u := range stored {
		swapped = append(swapped, swap.Replace(u))
	}
	return hosturl.Same(swapped, wanted)
}
