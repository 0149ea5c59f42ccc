package task

import (
	"fmt"
	"slices"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
)

// smallestTolerantCluster is the smallest number of members that keeps a quorum without one of them.
const smallestTolerantCluster = 3

// SharedNodeWarning returns "" unless the failure of one node would lose the quorum of a cluster that could survive it.
func SharedNodeWarning(pods []*core.Pod, commandLine func(...string) string) string {
	for _, p := range slices.Backward(pods) {
		sharing := lists.Filter(pods, func(other *core.Pod) bool { return other.Spec.NodeName == p.Spec.NodeName })
		if p.Spec.NodeName != "" && len(pods) >= smallestTolerantCluster && len(pods)-len(sharing) <= len(pods)/2 {
			return fmt.Sprintf("%d of the %d members run on the node %s, so its failure would lose the quorum. Add a node, and then move %s "+
				"there: delete its pod or, if its volume is local, run %s.", len(sharing), len(pods), p.Spec.NodeName, p.Name,
				commandLine("replace", p.Name))
		}
	}
	return ""
}

// WarnOfSharedNode prints SharedNodeWarning, if there is one.
func WarnOfSharedNode(c *kube.Cluster) {
	if warning := SharedNodeWarning(c.Pods, c.CommandLine); warning != "" {
		c.User.Warn("%s", warning)
	}
}
