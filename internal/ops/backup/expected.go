package backup

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// Expected is what the configuration says about the cluster, if the endpoints come from ETCDCTL_ENDPOINTS.
type Expected struct {
	PeerURLs  [][]string // of this node and of each discovered peer; an entry is empty if it is not known
	Endpoints []string   // of the etcd on this host
}

// checkExpected refuses the members of another cluster than the expected one. The first matching row decides.
//
//	a member has one of the expected peer URLs    the right cluster
//	the etcd on this host answers                 its cluster ID decides
//	some peer URLs are known                      a wrong cluster
//	anything else                                 a warning
func (r *run) checkExpected(ctx context.Context, cluster Cluster, list etcdclient.List) error {
	if cluster.Expected == nil {
		return nil
	}
	known := slices.DeleteFunc(slices.Clone(cluster.Expected.PeerURLs), func(urls []string) bool { return len(urls) == 0 })
	for _, m := range list.Members {
		if slices.ContainsFunc(known, func(urls []string) bool { return hosturl.Same(urls, m.PeerURLs) }) {
			return nil
		}
	}
	details := []string{exit.Detail("endpoints", strings.Join(cluster.Endpoints, ", ")), exit.Detail("their cluster", list.ClusterID.String())}
	hints := []string{"unset ETCDCTL_ENDPOINTS", "to save the cluster at these endpoints, set --endpoints"}
	switch own, err := listMembers(ctx, Cluster{Endpoints: cluster.Expected.Endpoints, Connect: cluster.Connect}); {
	case err == nil && own.ClusterID == list.ClusterID:
		return nil
	case err != nil && len(known) == 0:
		exit.Message{Msg: "cannot check that ETCDCTL_ENDPOINTS names the configured cluster", Details: details, Hints: hints}.Warn(r.Log)
		return nil
	}
	return &exit.Error{
		Status: exit.Unusable, Reason: exit.ReasonWrongCluster, Msg: "ETCDCTL_ENDPOINTS names another cluster than the configuration does",
		Details: details, Note: nothingSaved, Hints: hints,
	}
}
