package diagnosis

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// maxHints is the number of hints in one message.
const maxHints = 3

// podHint explains waits that have a usual cause in Kubernetes, but only if the symptom was seen.
func (f *Facts) podHint(peers []barrier.PeerView) string {
	if !f.Pod {
		return ""
	}
	own := ordinal(f.Plan.Self.Name)
	later := len(peers) > 0 && own >= 0
	cut := false
	for i := range peers {
		p := &peers[i]
		later = later && unreachable(p) && ordinal(p.Member.Name) > own
		cut = cut || p.Last.Cause == barrier.CauseConnectionCut
	}
	switch {
	case later:
		return "set podManagementPolicy: Parallel in the StatefulSet, because OrderedReady starts later pods only when this one is ready"
	case cut:
		return "a service mesh's sidecar does not run during init containers: exclude the peer port from the mesh, or run init as a sidecar"
	}
	return ""
}

// offerWithout adds the way to bootstrap without unreachable members, if the hints have room for it. It
// warns of members with data, because leaving those out would start a second, empty cluster.
func (f *Facts) offerWithout(hints []string, out decision.Outcome) []string {
	minority := (len(f.Plan.Members) - 1) / 2
	missing := slices.DeleteFunc(slices.Clone(out.Peers), func(p barrier.PeerView) bool { return !unreachable(&p) || p.Contacted })
	if out.Rule != decision.RuleWait || f.Recovery != nil || len(missing) == 0 || len(f.Without) >= minority || len(hints) >= maxHints {
		return hints
	}
	flags := slices.Clone(f.Without)
	for i := range missing {
		flags = append(flags, missing[i].Member.Name)
	}
	slices.Sort(flags)
	hint := "to leave out a minority that has no data, start all other members with --without NAME"
	if len(flags) <= minority {
		hint = "only if there is no data on " + names(missing) + ", start all other members with --without " + strings.Join(flags, " --without ")
	}
	return append(slices.Clone(hints), hint)
}

// inboundBlocked reports that other nodes answer, but none connects to this one. It returns the zero
// Finding if that is not so.
func (f *Facts) inboundBlocked() Finding {
	if f.BarrierAge < inboundTime || f.Dry || f.Disk == decision.DiskNoMetadata || f.reached() {
		return Finding{}
	}
	var answering []barrier.PeerView
	for i := range f.View.Peers {
		p := &f.View.Peers[i]
		switch {
		case p.LeftOut:
		case p.Contacted || p.Status.Etcd():
			return Finding{}
		case p.Status.Agrees() || p.Status == barrier.OtherPlan:
			answering = append(answering, *p)
		}
	}
	if len(answering) == 0 || len(f.Plan.Self.PeerURLs) == 0 {
		return Finding{}
	}
	url := f.Plan.Self.PeerURLs[0]
	return Finding{
		rank: blocked, cause: "no peer can connect to this node",
		problem: "no peer has connected, although this node reaches " + names(answering),
		hint:    "check that no firewall on this host drops port " + port(url) + ", and that " + url + " leads here from the other nodes",
	}
}

// port is the port of a peer URL of the plan, which was checked before.
func port(url string) string {
	u, _ := hosturl.Split(url)
	return strconv.FormatUint(uint64(u.Port), 10)
}

// ordinal returns the number at the end of a pod's name, or -1. Only hints use it, never a decision.
func ordinal(name string) int {
	i := strings.LastIndexByte(name, '-')
	n, err := strconv.ParseUint(name[i+1:], 10, 31)
	if i < 0 || err != nil {
		return -1
	}
	return int(n)
}

// inboundTime is how long no peer has to connect before that is reported. Each agent asks every other
// one at least once in a few seconds.
const inboundTime = 5 * time.Second
