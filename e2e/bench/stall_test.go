//go:build e2e

package bench

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/etcd/keyhash"
)

// limitMargin is the room below a size limit for the writes of the clients.
const limitMargin = 2 << 20

// BenchmarkStall measures a save of three members, and the longest stall of a client that writes through any one of them.
// It compares both with etcdctl followed by the check of etcdutl, which compare no members.
func BenchmarkStall(b *testing.B) {
	bin := build(b)
	for _, limit := range []struct {
		name      string
		size      int64
		valueSize int
	}{
		{"small-keys", keyhash.SmallSize, 1},
		{"large-keys", keyhash.SizeLimit, 850}, // Four keys fill a page, so their number is close to keyhash.KeyLimit.
	} {
		b.Run(fmt.Sprintf("limit=%s/MiB=%d", limit.name, limit.size>>20), func(b *testing.B) {
			c := newCluster(b, 4, defaults())
			c.boot(bin.current)
			fillWithKeys(b, connect(b, c.hosts[3], c.members[:1]), limit.size-limitMargin, limit.valueSize)
			measureStall(b, bin, c, true /* hashes */)
		})
	}
	for _, megabytes := range slices.Compact([]int{setting(b, "ETCDINIT_BENCH_MB", defaultMegabytes), setting(b, "ETCDINIT_BENCH_MB", 2000)}) {
		b.Run(fmt.Sprintf("MB=%d", megabytes), func(b *testing.B) {
			c := newCluster(b, 4, defaults())
			for _, h := range c.members {
				h.Write("etcd.yaml", c.Config()+"quota-backend-bytes: 8000000000\n")
			}
			c.boot(bin.current, "--etcd-version", "3.7.0", "--restore-snapshot", writeSnapshot(b, bin.current, c.hosts[3], megabytes))
			c.hosts[3].Wipe("snapshot.db")
			measureStall(b, bin, c, false /* hashes */)
		})
	}
}

// fillWithKeys writes keys of seven bytes until the database uses the given number of bytes.
func fillWithKeys(b *testing.B, client *clientv3.Client, size int64, valueSize int) {
	b.Helper()
	value := strings.Repeat("x", valueSize)
	var revision int64
	for keys := 0; statusAt(b, client, client.Endpoints()[0]).DbSizeInUse < size; {
		var puts []clientv3.Op
		for ; len(puts) < keysPerBatch; keys++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("%07d", keys), value))
		}
		revision = persist(b, func() (*clientv3.TxnResponse, error) { return client.Txn(b.Context()).Then(puts...).Commit() }).Header.Revision
	}
	_, err := client.Compact(b.Context(), revision, clientv3.WithCompactPhysical()) // Keys from before a compaction cost the most.
	require.NoError(b, err)
}

// measureStall runs the saves on the last host. With hashes, each save of the current binary must have compared the values.
func measureStall(b *testing.B, bin binaries, c *cluster, hashes bool) {
	b.Helper()
	h := c.hosts[3]
	var clients []*clientv3.Client
	for _, m := range c.members {
		clients = append(clients, connect(b, h, []*lab.Host{m}))
	}
	measure := func(commands ...[]string) sample {
		defer prepareSave(h, nil /* s3 */)()
		var stops []func() time.Duration
		for _, client := range clients {
			stops = append(stops, watchWrites(b, client))
		}
		result := took(time.Duration(inTurn(b, h, commands...)[timeUnit]))
		for _, stop := range stops {
			result[stallUnit] = max(result[stallUnit], float64(stop()))
		}
		return result
	}
	endpoint := "--endpoints=" + c.members[0].Endpoint()
	bin.compare(b, func(etcdinit string) sample {
		result := measure([]string{etcdinit, "snapshot", "save", endpoint, "out", "--require-restorable", "--metrics-file", "saved.prom"})
		if hashes && etcdinit == bin.current {
			require.Contains(b, h.Read("saved.prom"), "\netcdinit_snapshot_voters_differ 0\n")
		}
		return result
	}, variant{"etcdctl", func() sample {
		return measure(
			[]string{c.Tool(lab.NewestEtcd + "/etcdctl"), endpoint, "snapshot", "save", "out/snapshot.db"},
			[]string{c.Tool(lab.NewestEtcd + "/etcdutl"), "snapshot", "status", "out/snapshot.db"})
	}})
}
