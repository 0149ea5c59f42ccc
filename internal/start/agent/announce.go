package agent

import (
	"context"

	"github.com/etcdinit/etcdinit/internal/start/barrier"
)

// Announce answers on this node's peer port with a fixed state, until the barrier is closed. It asks nobody.
func (n *Node) Announce(ctx context.Context, state barrier.Start) (*barrier.Barrier, error) {
	cfg := barrier.Config{Start: state, TLS: n.peerTLS(""), Log: n.Log}
	for _, l := range n.Etcd.PeerListeners() {
		if !l.Unix() {
			cfg.Listen = append(cfg.Listen, l.String())
		}
	}
	return barrier.Open(ctx, cfg)
}
