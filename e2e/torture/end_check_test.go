//go:build e2e

package torture

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// Two single etcds with the same settings have one cluster ID. They stand for two members that can diverge.
func TestFinishFindsAWriteOnOneMember(t *testing.T) {
	t.Parallel()
	l := lab.New(t)
	c := &cluster{t: t, s: &schedule{up: true}, began: time.Now(), kinds: map[string]int{}}
	for _, name := range []string{"m1", "m2"} {
		h := l.Host(name)
		h.Etcd(lab.Newest, "--data-dir=data", "--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls="+h.Endpoint())
		l.Healthy(h)
		h.Put("key", "on both")
		conn, err := dialEtcd(h)
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, conn.Close()) })
		n := &node{Host: h, c: c, isEtcd: true, okAt: time.Hour} // It counts as serving until then.
		c.nodes = append(c.nodes, n)
		c.clients = append(c.clients, &client{n: n, conn: conn, kv: pb.NewKVClient(conn)})
	}
	c.finish(t.Context())
	require.Empty(t, c.findings)

	c.nodes[1].Put("key", "on one")
	c.finish(t.Context())
	assert.Equal(t, map[string]int{"apart": 1}, c.kinds)
}
