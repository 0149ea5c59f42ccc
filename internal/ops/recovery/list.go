package recovery

import (
	"net/url"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/shell"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/seed"
)

// checkList refuses to take the members from a stale initial-cluster, which would silently become the
// new cluster. If the volumes were restored into another namespace, the data is stale instead.
func (b *recovery) checkList(stored []seed.Member) error {
	if !b.Node.Discovery.FromInitialCluster() {
		return nil
	}
	err := b.Node.Etcd.CheckStored(stored)
	e := exit.Refusal(err)
	if e == nil {
		return err
	}
	listed, listErr := b.Node.Etcd.EffectiveMembers()
	restoredHere := listErr == nil && b.countInOtherNamespace(stored) == len(stored) && b.countInOtherNamespace(listed) == 0
	if restoredHere && len(listed) == len(stored) {
		return nil
	}
	which := "stored"
	source := staticSource(stored)
	if restoredHere { // The stored URLs do not lead to these pods.
		which = "configured"
		source = staticSource(listed)
	}
	e.Note = nothingChanged
	e.Hints = []string{
		"to recover with other members, list them in --discovery, which overrides initial-cluster",
		"to recover with the " + which + " members, add this on every node: --discovery " + shell.Word(source),
	}
	if b.WithDiscovery != nil && !b.ifNeeded {
		e.Commands = []string{b.WithDiscovery(source)}
	}
	return e
}

// countInOtherNamespace counts the members whose peer URL names another namespace than this pod's.
func (b *recovery) countInOtherNamespace(members []seed.Member) (count int) {
	pod := b.Node.Discovery.ReadPod()
	for _, m := range members {
		if pod.InOtherNamespace(hosturl.FirstHost(m.PeerURLs)) {
			count++
		}
	}
	return count
}

// staticSource is the discovery source that lists the members. It leaves out a member without a name,
// because that one was added but has never started.
func staticSource(members []seed.Member) string {
	readable := strings.NewReplacer("%3A", ":", "%2F", "/", "%3D", "=", "%2C", ",", "%5B", "[", "%5D", "]")
	var peers []string
	for _, m := range members {
		if m.Name != "" {
			escaped := url.QueryEscape(m.Name + "=" + strings.Join(m.PeerURLs, ","))
			peers = append(peers, "peer="+readable.Replace(escaped))
		}
	}
	return "static:?" + strings.Join(peers, "&")
}
