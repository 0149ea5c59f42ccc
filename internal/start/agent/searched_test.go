package agent

import (
	"context"
	"net/url"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// searchedSource has the lab's records below a search domain.
type searchedSource struct{ labSource }

func (s searchedSource) Discover(ctx context.Context) ([]discovery.Peer, error) {
	peers, err := s.labSource.Discover(ctx)
	for i := range peers {
		peers[i].SearchDomain = "example.org"
	}
	return peers, err
}

// TestSearchDomainStopsNoMember: records that give this node's address to another member stop it only
// under the name as written.
func TestSearchDomainStopsNoMember(t *testing.T) {
	t.Parallel()
	n := used(t)
	n.dns("m1", n.lab.ip(2))
	n.dns("m2", n.ip)
	n.start(t, limit(time.Second)).refused(exit.Disagree, "foreign-data")
	searched := func(c *Config) {
		c.Discovery.Registry["lab"] = func(*url.URL, discovery.Env) (discovery.Provider, error) {
			return searchedSource{labSource{n.lab, n.asker}}, nil
		}
	}
	if res := n.start(t, searched, limit(time.Second)).ok(); res.Action != Kept {
		t.Errorf("the data was not kept: %+v", res)
	}
}
