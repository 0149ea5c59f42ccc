package dbcopy

import (
	"context"
	"errors"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
)

// v2Cluster serves the v2 API at one endpoint.
type v2Cluster struct {
	*clustertest.Fake
	at  string
	err error
}

func (c v2Cluster) ServesV2(_ context.Context, endpoint string) (bool, error) {
	return endpoint == c.at, c.err
}

func TestNoCopyWithV2(t *testing.T) {
	const leader = "http://a:2379"
	errCopies, errTimeout := errors.New("a donor is asked"), errors.New("timeout")
	for _, tt := range []struct {
		name, version string
		enabled       bool
		cluster       v2Cluster
		copies        bool
	}{
		{"enabled here", "3.5.20", true, v2Cluster{}, false},
		{"served by a member that is not the donor", "3.5.20", false, v2Cluster{at: leader}, false},
		{"unknown", "3.5.20", false, v2Cluster{err: errTimeout}, false},
		{"not served", "3.5.20", false, v2Cluster{}, true},
		{"a minor without v2", "3.6.0", false, v2Cluster{err: errTimeout}, true},
	} {
		tt.cluster.Fake = clustertest.New()
		for _, id := range []types.ID{1, 2} {
			tt.cluster.Set(id, func(s *etcdclient.Status) { s.Version = tt.version })
		}
		_, err := ForJoin(t.Context(), tt.cluster, tt.cluster.Listed, Options{
			EnableV2: tt.enabled, Log: zap.NewNop(),
			Connect: func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) { return nil, errCopies },
		})
		if errors.Is(err, errCopies) != tt.copies || errors.As(err, new(NoDonorError)) == tt.copies {
			t.Errorf("%s: got %v; want a copy: %t, otherwise a NoDonorError", tt.name, err, tt.copies)
		}
	}
}
