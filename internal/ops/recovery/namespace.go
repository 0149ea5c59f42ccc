package recovery

import (
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/seed"
)

// warnOfSharedBackups warns if the data may be a copy, whose manifest still has the original's backup location.
func (r *newestDisk) warnOfSharedBackups() {
	if r.allInOtherNamespace(r.oldMembers) {
		exit.Message{
			Msg:   "the members in this data belong to another namespace",
			Hints: []string{"if this is a copy, set another backup location first, because it would prune the original's snapshots"},
		}.Warn(r.Node.Log)
	}
}

// namedAfterPod reports whether a member's peer host begins with this pod's name.
func (r *newestDisk) namedAfterPod(m seed.Member) bool {
	label, _, _ := strings.Cut(hosturl.Canonical(hosturl.FirstHost(m.PeerURLs)), ".")
	return label == r.Node.Discovery.ReadPod().Name()
}

func (r *newestDisk) allInOtherNamespace(members []seed.Member) bool {
	return len(members) > 0 && r.countInOtherNamespace(members) == len(members)
}

// countInOtherNamespace counts the members whose peer URL names another namespace than this pod's.
func (r *newestDisk) countInOtherNamespace(members []seed.Member) (count int) {
	pod := r.Node.Discovery.ReadPod()
	for _, m := range members {
		if pod.InOtherNamespace(hosturl.FirstHost(m.PeerURLs)) {
			count++
		}
	}
	return count
}
