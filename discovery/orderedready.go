package discovery

import (
	"os"
	"slices"
	"strconv"
	"strings"
)

const orderedReadyHint = "set podManagementPolicy: Parallel in the StatefulSet, " +
	"because OrderedReady starts later pods only when this one is ready"

// thisPod returns the name and the addresses of this node, as far as they are known.
func thisPod(env Env) Local {
	pod := Local{Addrs: env.LocalAddrs}
	pod.Hostname, _ = os.Hostname() // Only a hint depends on these values.
	if len(pod.Addrs) == 0 {
		pod.Addrs, _ = LocalAddrs("")
	}
	return pod
}

// withOrderedReady adds the hint about a StatefulSet's default policy to those for too few peers. That
// policy creates no pod after one that is not ready, so this pod must be the last one that was seen.
//
//	seen                              | the hint
//	----------------------------------|--------------------------------------------
//	one peer, which may be this pod   | comes first
//	several, and this pod is the last | comes second, because the cluster may grow
//	anything else                     | is ruled out
func withOrderedReady(hints []string, seen []Peer, pod Local) []string {
	switch {
	case len(seen) == 1 && (len(seen[0].Addrs) == 0 || len(common(seen[0].Addrs, pod.Addrs)) > 0):
		return slices.Insert(hints, 0, orderedReadyHint)
	case len(seen) > 1 && isLastPod(pod, seen):
		return slices.Insert(hints, min(len(hints), 1), orderedReadyHint)
	}
	return hints
}

// isLastPod reports whether the peers are this pod and the ones that come directly before it.
func isLastPod(pod Local, peers []Peer) bool {
	name := firstLabel(pod.Hostname)
	dash := strings.LastIndexByte(name, '-')
	ordinal, err := strconv.Atoi(name[dash+1:])
	if err != nil {
		return false
	}
	for back := range peers {
		wanted := name[:dash+1] + strconv.Itoa(ordinal-back)
		if !slices.ContainsFunc(peers, func(p Peer) bool { return p.Name == wanted || firstLabel(p.Host) == wanted }) {
			return false
		}
	}
	return true
}
