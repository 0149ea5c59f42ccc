package app

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/ops/backup"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// saveLocator asks discovery. If that fails, the backup goes on with the etcd on this host.
func (a *app) saveLocator(c *cli.Context, cfg membersConfig) func(context.Context) (backup.Cluster, error) {
	// A shell may still have etcdctl's variable from work on another cluster.
	inherited := len(cfg.endpoints) > 0 && !a.onCommandLine("endpoints") && a.lookupEnv("ETCDINIT_ENDPOINTS") == "" &&
		(cfg.finder != nil || a.onMember(c))
	warned := false
	return func(ctx context.Context) (backup.Cluster, error) {
		at := a.locate(ctx, cfg)
		if at.Err != nil && (exit.Of(at.Err) == exit.Config || len(at.Endpoints) == 0) {
			return backup.Cluster{}, at.Err
		}
		if at.Err != nil && len(at.Peers) == 0 && len(cfg.endpoints) == 0 && !warned && !sleep.Over(ctx) {
			warned = true
			exit.Message{
				Msg:     "discovery failed, so only the etcd on this host is asked for the members",
				Details: []string{exit.Detail("error", exit.Describe(at.Err).Msg)},
			}.Warn(a.log)
		}
		cluster := backup.Cluster{Endpoints: at.Endpoints, Connect: func(endpoints []string) (etcdclient.Cluster, error) {
			return etcdclient.OpenContext(ctx, endpoints, at.Access)
		}}
		if etcd := cfg.commands.Etcd; inherited {
			cluster.Expected = &backup.Expected{Endpoints: etcd.OwnClientURLs(), PeerURLs: [][]string{etcd.AdvertisePeerURLs}}
			for _, p := range at.Peers {
				cluster.Expected.PeerURLs = append(cluster.Expected.PeerURLs, p.PeerURLs)
			}
		}
		return cluster, nil
	}
}
