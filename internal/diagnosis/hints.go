package diagnosis

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/hosturl"
)

// hint explains waits that have a usual cause, but only if the symptom was seen.
func (f *Facts) hint(peers []barrier.PeerView) string {
	later, cut, source := len(peers) > 0, false, false
	for i := range peers {
		p := &peers[i]
		later = later && unreachable(p) && ordinal(p.Member.Name) > ordinal(f.Plan.Self.Name) && ordinal(f.Plan.Self.Name) >= 0
		source = source || p.Last.Cause == barrier.CauseSourceAddress || p.RefusedCause == barrier.CauseSourceAddress
		cut = cut || p.Last.Cause == barrier.CauseConnectionCut
	}
	uncalled := f.uncalledWords()
	switch {
	case uncalled != "":
		return uncalled
	case source:
		return "etcd checks that a peer's certificate covers the address that it calls from: put the members' names or addresses into it, publish PTR records that match it, or set peer-skip-client-san-verification"
	case !f.Pod:
	case later:
		return "only pods after this one do not answer: the StatefulSet needs podManagementPolicy: Parallel, because OrderedReady starts them only when this one is ready"
	case cut:
		return "connections are cut: the sidecar of a service mesh does not run yet during init containers, so exclude the peer port from the mesh, or run init as a sidecar after it"
	}
	return ""
}

// uncalledWords says that other nodes answer but none calls; "" if that is not so.
func (f *Facts) uncalledWords() string {
	if f.BarrierAge < uncalledTime || f.Dry || f.Disk == decision.DiskNoMetadata || f.reached() {
		return ""
	}
	var answer []string
	for i := range f.View.Peers {
		p := &f.View.Peers[i]
		switch {
		case p.LeftOut:
		case p.Contacted || p.Status.Etcd():
			return ""
		case p.Status.Agrees() || p.Status == barrier.OtherPlan:
			answer = append(answer, p.Member.Name)
		}
	}
	if len(answer) == 0 || len(f.Plan.Self.PeerURLs) == 0 {
		return ""
	}
	raw := f.Plan.Self.PeerURLs[0]
	u, _ := hosturl.Split(raw) // a plan's URLs were checked before
	return fmt.Sprintf("no peer calls this node, but %s can be reached from here: check that no firewall on this host drops port %d, and that %s leads to this node from the other nodes",
		strings.Join(answer, ", "), u.Port, raw)
}

// ordinal is only for a hint: no decision depends on a name.
func ordinal(name string) int {
	i := strings.LastIndexByte(name, '-')
	n, err := strconv.ParseUint(name[i+1:], 10, 31)
	if i < 0 || err != nil {
		return -1
	}
	return int(n)
}

const (
	// uncalledTime is how long no peer has to call before that is reported: each agent asks every
	// other one at least once in a few seconds.
	uncalledTime = 5 * time.Second
)
