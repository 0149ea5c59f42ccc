package removal

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/golden"
)

// TestGolden shows the hints that can cost data if their condition is wrong.
func TestGolden(t *testing.T) {
	alarm := etcdclient.Status{Leader: 0xa, Alarms: []etcdclient.Alarm{{Kind: etcdclient.Corrupt, Member: 0xb}}}
	h := health{0xa: {Status: alarm}, 0xb: {Status: alarm}}
	refusal := h.checkKeepsNoCorrupt([]etcdclient.Member{{ID: 0xa}}, []etcdclient.Member{{ID: 0xb}}, false)
	golden.Compare(t, "testdata/hints.golden", exit.Describe(refusal).Text())
}
