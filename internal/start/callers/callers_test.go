package callers

import (
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/seed"
)

func TestAloneTime(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		host          string
		members, size int
		want          time.Duration
	}{
		{"etcd-1.example.org", 1, 0, 6 * time.Second},
		{"etcd-1.example.org", 1, 1, time.Second},
		{"etcd-1.example.org", 3, 0, time.Second},
		{"192.0.2.1", 1, 0, time.Second},
		{"localhost", 1, 0, time.Second},
	} {
		plan := &seed.Plan{Self: seed.Member{PeerURLs: []string{"http://" + tt.host + ":2380"}}, Members: make([]seed.Member, tt.members)}
		if got := AloneTime(plan, tt.size); got != tt.want {
			t.Errorf("%s, one of %d with --size=%d: got %v, want %v", tt.host, tt.members, tt.size, got, tt.want)
		}
	}
}
