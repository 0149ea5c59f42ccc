package removal

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
)

func TestAccessErrorIsStable(t *testing.T) {
	t.Parallel()
	h := make(health)
	for id := range types.ID(3) {
		h[id] = etcdclient.Health{Err: &etcdclient.Error{Reason: etcdclient.Denied, What: "ask " + id.String(), Err: errors.New("denied")}}
	}
	for range 50 {
		require.EqualError(t, h.accessError(), "ask 2: denied")
	}
}
