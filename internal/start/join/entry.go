package join

import (
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/seed"
)

// OwnEntry returns the listed member that has exactly the peer URLs of self, and its kind.
func OwnEntry(list etcdclient.List, self seed.Member) (etcdclient.Member, decision.Entry) {
	return entryOf(list.ByPeerURLs(self.PeerURLs))
}

// entryOf classifies a member. An added member counts as started once its etcd has published a name or
// client URLs. A founding member always does, because it has its name from the bootstrap.
func entryOf(m etcdclient.Member, listed bool) (etcdclient.Member, decision.Entry) {
	switch {
	case !listed:
		return m, decision.NoEntry
	case m.IsLearner && m.Started():
		return m, decision.StartedLearner
	case m.IsLearner:
		return m, decision.UnstartedLearner
	case m.Started():
		return m, decision.StartedVoter
	}
	return m, decision.UnstartedVoter
}
