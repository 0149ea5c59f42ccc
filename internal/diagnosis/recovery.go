package diagnosis

import (
	"fmt"
	"path/filepath"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/exit"
)

// Recovery is what the messages need to know about a run of rescue --rebirth.
type Recovery struct {
	Of      types.ID // the lost cluster; 0 for a run that only lists each member's data
	DataDir string   // of the old data
	Chosen  bool     // the members have agreed on the newest data
}

// untold says why this agent keeps the others from choosing the newest data; "" if it does
// not.
func (f *Facts) untold(p *barrier.PeerView) string {
	b := f.Recovery
	if b == nil || b.Chosen || p.Last.Kind != barrier.Agent || p.Status == barrier.WrongMember {
		return ""
	}
	past, name := p.Last.Answer.LogPosition, p.Member.Name
	switch {
	case past == nil:
		return name + " runs etcdinit without rescue --rebirth (" + p.Last.URL + "): run the same command there"
	case !barrier.SameMembers(p.Last.Answer.Members, f.View.Plan.Members):
		return name + " plans another cluster: " + f.planDiff(p.Last.Answer.Members)
	case b.Of != 0 && past.Of == "":
		return name + " only checks (--dry-run at " + p.Last.URL + ")"
	case b.Of != 0 && past.Of != b.Of.String():
		return fmt.Sprintf("%s brings back cluster %s, this node %s", name, past.Of, b.Of.String())
	}
	return name + " has said what data it has, but has not called this node yet"
}

// EtcdRuns is the refusal of a rebirth while an etcd runs.
func (f *Facts) EtcdRuns(out decision.Outcome) *exit.Error {
	peers := f.runningPeers(out)
	b, last := f.Recovery, &peers[0].Last
	e := &exit.Error{Reason: "etcd-runs", Msg: fmt.Sprintf("not starting a new cluster from the data that are left: an etcd of cluster %s runs at %s; nothing was changed; ", last.ClusterID, at(peers))}
	if b.Of == 0 || last.ClusterID == b.Of.String() {
		e.Msg += "stop etcd on every node first, so that nothing is written while the members compare what they have"
		return e
	}
	e.Msg += "that is not the lost cluster: if it is the new one, " + b.DataDir + " came too late for it: move " + filepath.Join(b.DataDir, "member") + " aside, and let this node join (init --if-running=join)"
	return e
}
