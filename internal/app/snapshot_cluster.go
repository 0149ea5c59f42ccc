package app

import (
	"context"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/ops/backup"
)

// saveLocator finds the cluster for each attempt of a save. If the cluster does not answer, that is
// the error of the connection, so that the save waits and reports it like any other failed request.
func (a *app) saveLocator(cfg clusterConfig) func(context.Context) (backup.Cluster, error) {
	find := a.clusterFinder(cfg)
	return func(ctx context.Context) (backup.Cluster, error) {
		at, err := find(ctx)
		if err != nil && !isRequestError(err) {
			return backup.Cluster{}, err
		}
		connect := func(endpoints []string) (etcdclient.Cluster, error) {
			if err != nil {
				return nil, err
			}
			return etcdclient.OpenContext(ctx, endpoints, at.Access)
		}
		return backup.Cluster{Endpoints: at.Endpoints, Connect: connect}, nil
	}
}
