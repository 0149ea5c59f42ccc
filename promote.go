package etcdinit

import (
	"context"

	"github.com/etcdinit/etcdinit/internal/ops/locate"
	"github.com/etcdinit/etcdinit/internal/ops/promotion"
	"github.com/etcdinit/etcdinit/internal/start/setup"
)

// Promote makes this node's member a voter, as "etcdinit promote --wait" does. Call it after etcd has
// been started. It waits until the learner has caught up, the cluster is healthy, and the learner's keys
// have the same hash as the voters' keys.
//
// Promote reports whether it has promoted the member. If the member already votes, it returns false and
// no error, so it can be called after every start. It asks the cluster even then, and returns status 34
// if it gets no answer in time. It uses only ConfigFile, Timeout and Logger of cfg.
//
// The error is always an [*Error]. After status 42 or 45, stop etcd: the member was removed from the
// cluster, or cannot become a voter.
func Promote(ctx context.Context, cfg Config) (promoted bool, err error) {
	c := newCall(&cfg)
	defer c.waits.Clear()
	etcd, err := c.readEtcd()
	if err != nil {
		return false, c.failure(ctx, err)
	}
	if err := setup.CheckMemberConfig(etcd); err != nil {
		return false, c.failure(ctx, err)
	}
	target := locate.Target{Node: etcd, Access: setup.ClientAccess(etcd)}
	promoted, _, err = promotion.Run(ctx, promotion.Options{
		Etcd: etcd, Wait: true, Timeout: c.Timeout, Log: c.log, OnWait: c.waits.Show,
		Connect: target.ConnectToStored(ctx), Peers: promotion.PeersOf(etcd),
	})
	if err != nil {
		return false, c.failure(ctx, err)
	}
	return promoted, nil
}
