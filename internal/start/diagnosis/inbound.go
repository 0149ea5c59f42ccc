package diagnosis

import (
	"strconv"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/dial"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// inboundTime is how long no peer has to connect before that is reported. Each agent asks every other
// one at least once in a few seconds.
const inboundTime = 5 * time.Second

// inboundBlockedFinding reports that other nodes answer, but none connects to this one. It returns the zero
// Finding if that is not so.
func (f *Facts) inboundBlockedFinding() Finding {
	limit := inboundTime
	if f.FromInitialCluster && !hosturl.IsIP(hosturl.FirstHost(f.Plan.Self.PeerURLs)) { // the peers look this node up first
		limit += dial.LookupTime
	}
	if f.BarrierAge < limit || f.Dry || f.Disk == decision.DiskPendingNoRoster || ownURLWorksForPeers(&f.View) {
		return Finding{}
	}
	var answering []barrier.PeerView
	for i := range f.View.Peers {
		p := &f.View.Peers[i]
		switch {
		case p.LeftOut:
		case p.Contacted || p.Status.IsEtcd():
			return Finding{}
		case p.Status.SamePlan() || p.Status == barrier.OtherPlan:
			answering = append(answering, *p)
		}
	}
	if len(answering) == 0 || len(f.Plan.Self.PeerURLs) == 0 {
		return Finding{}
	}
	url := f.Plan.Self.PeerURLs[0]
	return Finding{
		rank: rankBlocked, headlineFormat: "no peer can connect to this node",
		problem: "no peer has connected, although this node reaches " + names(answering),
		hint:    "check that no firewall on this host drops port " + port(url) + ", and that " + url + " leads here from the other nodes",
	}
}

// port is the port of a peer URL of the plan, which was checked before.
func port(url string) string {
	u, _ := hosturl.Split(url)
	return strconv.FormatUint(uint64(u.Port), 10)
}
