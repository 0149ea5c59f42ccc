package locate

import (
	"context"
	"slices"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
)

// ConnectToStored returns a function that connects to the cluster of this node's data directory, for
// a caller that has its own candidates. It leaves out those at which that cluster does not answer.
//
// If the given endpoints all belong to one other cluster, it connects to them instead. The caller
// must compare the cluster ID of the first member list with the stored one, and report the difference.
func (t Target) ConnectToStored(ctx context.Context) etcdclient.Connect {
	return func(candidates []string, dial etcdclient.DialFunc) (etcdclient.Cluster, error) {
		n := newNode(t.Node, t.Access)
		cluster := n.stored.ClusterID
		access := t.Access
		access.Dial = dial
		urls, err := t.PreferTLS.Complete(ctx, access, candidates)
		if err != nil {
			return nil, err
		}
		var givenURLs []string
		for i, candidate := range candidates {
			if slices.Contains(t.Endpoints, candidate) {
				givenURLs = append(givenURLs, urls[i])
			}
		}
		all := identify(ctx, access, urls, func(got answers) bool { return len(got.voterEndpoints(cluster)) > 0 })
		given := all.atEndpoints(givenURLs)
		switch clusters := given.clusters(); {
		case len(clusters) > 1:
			return nil, severalClusters(given)
		case len(clusters) == 1 && clusters[0] != cluster:
			return access.Connect(given.ofCluster(clusters[0]).endpoints(), dial)
		}
		endpoints := all.voterEndpoints(cluster)
		if len(endpoints) == 0 { // a learner's refusal tells the caller why there is no voter
			endpoints = all.where(func(a answer) bool { return a.err == nil && (a.ClusterID == cluster || a.ClusterID == 0) }).endpoints()
		}
		if len(endpoints) == 0 {
			return nil, all.failure()
		}
		access.Scope = all.scope(cluster)
		return access.Connect(endpoints, dial)
	}
}
