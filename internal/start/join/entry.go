package join

import (
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/seed"
)

// OwnEntry returns the listed member that has exactly the peer URLs of self, and its kind.
func OwnEntry(list etcdclient.List, self seed.Member) (etcdclient.Member, decision.Entry) {
	return entryOf(list.Of(self.PeerURLs))
}

func entryOf(m etcdclient.Member, listed bool) (etcdclient.Member, decision.Entry) {
	switch {
	case !listed:
		return m, decision.Absent
	case m.IsLearner && m.Started():
		return m, decision.OldLearner
	case m.IsLearner:
		return m, decision.NewLearner
	case m.Started():
		return m, decision.OldVoter
	}
	return m, decision.NewVoter
}
