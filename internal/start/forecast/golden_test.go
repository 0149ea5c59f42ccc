package forecast

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/testkit/golden"
	"github.com/etcdinit/etcdinit/seed"
)

// TestGolden shows the hints that can cost data if their condition is wrong.
func TestGolden(t *testing.T) {
	members := []seed.Member{{Name: "a", PeerURLs: []string{"http://a:2380"}}, {Name: "b", PeerURLs: []string{"http://b:2380"}}}
	n := Node{Self: members[0], Entry: members[0], Stored: members[:1], Configured: members}
	n.Policy.FromInitialCluster = true
	n.Snapshot.Members = members[:1]
	unjoined := n.unjoinedMembers()
	n.Configured = members[:1]
	withoutMembers := n.restoreMembersDiffer(ending{nobody: true})
	golden.Compare(t, "testdata/hints.golden", unjoined.Text()+"\n"+withoutMembers.Text())
}
