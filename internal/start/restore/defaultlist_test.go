package restore

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/seed"
)

// A member that has stored the URL of etcd's default list must not restore without its peers.
func TestDefaultListFindsStoredLocalhost(t *testing.T) {
	t.Parallel()
	self := seed.Member{Name: "a", PeerURLs: []string{"http://127.0.0.1:2380"}}
	snapshot := Recorded{Members: []seed.Member{
		{ID: 1, Name: "a", PeerURLs: []string{"http://localhost:2380"}},
		{ID: 2, Name: "b", PeerURLs: []string{"http://localhost:2480"}},
	}}
	s := Settings{List: []seed.Member{self}, Self: self}
	assert.Equal(t, OnlyThisNode, s.Members(snapshot).Origin)
	s.DefaultList = true
	assert.Equal(t, SnapshotMembers, s.Members(snapshot).Origin)
}
