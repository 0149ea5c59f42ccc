package promotion

import (
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
)

// PeersOf returns an Options.Peers that connects to the peer ports with etcd's own TLS settings.
func PeersOf(etcd *etcdconf.Config) func() (Hasher, error) {
	return func() (Hasher, error) {
		return etcdclient.NewPeers(etcdclient.AccessOf(etcd.PeerTLS, etcd.PeerListeners()))
	}
}
