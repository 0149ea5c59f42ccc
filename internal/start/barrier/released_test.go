package barrier

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/base/roster"
)

// Peers may run different releases, so each field keeps its name, its type and its place.
func TestReleasedProtocol(t *testing.T) {
	entry := roster.Seat{Member: "a1", Disk: "d1"}
	answer, err := json.Marshal(Answer{
		Format: Format, Digest: "plan", MemberID: "a1", Nonce: "run", State: Prepared, Disk: "d1",
		Proposal: []ProposalEntry{{Seat: entry, Nonce: "run"}}, Without: []string{"b"},
		ClusterID: "c1", Roster: roster.Roster{entry}, Withdrawn: []string{"c2"}, Content: "data",
		Members: []Member{{ID: "a1", Name: "a", PeerURLs: []string{"http://a:2380"}, Learner: true}},
		LogPosition: &LogPosition{
			ClusterToRestore: "c3", ClusterID: "c4", MemberID: "a2", Term: 3, Index: 4,
			Learner: true, Voters: []string{"a3"}, Damaged: true, LogLost: true,
		},
		Restore: Restore{Snapshot: "new.db", OwnChoice: "old.db", Revision: 5, Bump: 6, AwaitsVolume: true},
	})
	require.NoError(t, err)
	assert.JSONEq(t, `{
		"format": 2, "digest": "plan", "memberID": "a1", "nonce": "run", "state": "prepared", "disk": "d1",
		"proposal": [{"member": "a1", "disk": "d1", "nonce": "run"}], "without": ["b"],
		"clusterID": "c1", "roster": [{"member": "a1", "disk": "d1"}], "withdrawn": ["c2"], "content": "data",
		"members": [{"id": "a1", "name": "a", "peerURLs": ["http://a:2380"], "learner": true}],
		"past": {
			"of": "c3", "clusterID": "c4", "memberID": "a2", "term": 3, "index": 4,
			"learner": true, "voters": ["a3"], "damaged": true, "logLost": true
		},
		"restore": {"snapshot": "new.db", "own": "old.db", "revision": 5, "bump": 6, "awaitsVolume": true}
	}`, string(answer))
	assert.Equal(t, "a1 run prepared key", announcement{id: "a1", nonce: "run", state: Prepared, proposalKey: "key"}.String())
}
