package promotion

import (
	"context"
	"slices"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
)

// balanced is a cluster whose client URLs all lead to one voter.
type balanced struct {
	*clustertest.Fake
	backend types.ID
}

func (b balanced) StatusOf(ctx context.Context, m etcdclient.Member) (etcdclient.Status, error) {
	if m.ID != b.backend {
		return etcdclient.Status{}, &etcdclient.Error{Err: &etcdclient.WrongMemberError{Got: b.backend, Want: m.ID}}
	}
	return b.Fake.StatusOf(ctx, m)
}

func TestSharedClientURLHasAHint(t *testing.T) {
	f := clustertest.New()
	for _, backend := range f.Listed.Voters() {
		_, err := run(t.Context(), t, f, 0, func(o *Options) {
			o.Wait = false
			o.Connect = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) { return balanced{f, backend.ID}, nil }
		})
		if err == nil || !slices.Contains(exit.Describe(err).Hints, etcdclient.OwnClientURLHint) {
			t.Errorf("only %s answers: %v", backend.Name, err)
		}
	}
}
