package agent

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/forecast"
	"github.com/etcdinit/etcdinit/internal/start/restore"
	"github.com/etcdinit/etcdinit/seed"
)

// reportForecast logs at a restart what a loss of disks would lead to, and warns of the risks.
func (a *agent) reportForecast() *forecast.Forecast {
	if a.seeded || a.rule != decision.RuleKeep || a.recovers() {
		return nil
	}
	cfg := a.Config
	cfg.Discovery.List = a.configuredList
	f := cfg.Forecast(a.state, a.found, a.seedingErr)
	if f == nil {
		return nil
	}
	a.Log.Info(f.Message)
	for _, w := range f.Warnings {
		a.warnOf(w)
	}
	return f
}

// Forecast returns what this node would do after a loss of disks. found is the answer of the discovery
// source, or nil. seedingErr is why an empty disk would reject the settings, or nil. The result is nil
// for data that does not list its own member, as that of a member that has not caught up.
func (c *Config) Forecast(state *seed.State, found *peerset.Set, seedingErr error) *forecast.Forecast {
	if !slices.ContainsFunc(state.Members, func(m seed.Member) bool { return m.ID == state.MemberID }) || state.Self == nil {
		return nil
	}
	n := forecast.Node{
		Stored: storedMembers(state), Self: *state.Self, RequireMark: c.RequireMark,
		Snapshot: restore.Recorded{Members: state.Members, Removed: len(state.Removed), Version: state.ClusterVersion},
		Policy: decision.Policy{
			AskNobody: c.Quorum == QuorumNone, Without: c.Without, Existing: c.Etcd.InitialClusterState == "existing",
			IfRunning: c.IfRunning, FromInitialCluster: c.Discovery.FromInitialCluster(),
		},
		Size: c.listSettings().Size,
	}
	if err := cmp.Or(c.Etcd.Objections.Refusal(etcdconf.Misleading), seedingErr); err != nil {
		n.Refused = exit.Of(err)
	}
	n.RefusesEmpty = c.Etcd.Objections.Refusal(etcdconf.Tolerated) != nil
	if c.Restore != nil {
		n.Restore = c.Restore.Source.Name()
		n.NamedFile = c.Restore.Location == nil || c.Restore.Location.Source.SuggestsFile() // a restart does not touch the location
		n.AllowEmpty = c.Restore.Location != nil && c.Restore.Location.AllowEmpty
	}
	switch {
	case c.Discovery.FromInitialCluster():
		c.findInList(&n)
	case found != nil && found.Self >= 0:
		n.Configured = found.Spec(seed.Spec{}, c.Etcd).Members
		n.Entry = n.Configured[found.Self]
	default:
		n.Configured = assumedMembers(&n, cmp.Or(c.Discovery.Size, len(n.Stored)))
		n.Entry = n.Configured[0]
	}
	return forecast.For(n)
}

// storedMembers are the members in the data as a restore would take them, but with their roles.
func storedMembers(state *seed.State) []seed.Member {
	members := restore.Distinct(state.Members)
	for i := range members {
		members[i].IsLearner = slices.ContainsFunc(state.Members, func(m seed.Member) bool {
			return m.IsLearner && hosturl.Share(m.PeerURLs, members[i].PeerURLs)
		})
	}
	return members
}

// findInList identifies this node in etcd's list as an empty node would. An empty node's last resort is
// its addresses, for which the stored peer URLs stand here.
func (c *Config) findInList(n *forecast.Node) {
	n.Configured = c.Discovery.List
	name := cmp.Or(c.Discovery.SelfName, c.Etcd.EffectiveSelf().Name)
	for _, matches := range []func(seed.Member) bool{
		func(m seed.Member) bool { return m.Name == name },
		func(m seed.Member) bool { return hosturl.Share(m.PeerURLs, c.Etcd.AdvertisePeerURLs) },
		func(m seed.Member) bool { return hosturl.Share(m.PeerURLs, n.Self.PeerURLs) },
	} {
		if i := slices.IndexFunc(n.Configured, matches); i >= 0 {
			n.Entry = n.Configured[i]
			n.NoPeerURL = c.lacksPeerURL(n.Entry.PeerURLs)
			return
		}
	}
	n.Refused = exit.Config
}

// assumedMembers stands in for a discovery source that has not answered. It returns this node, then the
// other stored members, and then unknown ones, up to the size.
func assumedMembers(n *forecast.Node, size int) []seed.Member {
	members := peerset.List{}.With([]seed.Member{n.Self}).With(n.Stored)
	for i := len(members); i < size; i++ {
		members = append(members, seed.Member{Name: "unknown-" + strconv.Itoa(i)})
	}
	return members[:size]
}
