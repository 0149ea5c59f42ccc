package promotion

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/golden"
	"github.com/etcdinit/etcdinit/seed"
)

// TestGolden shows the hints that can cost data if their condition is wrong.
func TestGolden(t *testing.T) {
	p := New(Options{Etcd: &etcdconf.Config{DataDir: "/data"}}, seed.Identity{MemberID: 0xa, ClusterID: 0xc9})
	p.waitReason = p.unhealthyReason(etcdclient.Member{}, etcdclient.Status{Alarms: []etcdclient.Alarm{{Kind: etcdclient.Corrupt}}})
	golden.Compare(t, "testdata/hints.golden", exit.Describe(p.removedError()).Text()+"\n"+exit.Describe(p.notYetError(nil)).Text())
}
