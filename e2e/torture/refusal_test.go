//go:build e2e

package torture

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// report is the error in etcdinit's JSON log. Only humans read its message.
type report struct {
	Msg      string
	Status   int
	Reason   string
	Details  []string
	Commands []string
	Facts    struct{ Self struct{ ClusterID string } }
}

// reportIn returns the error with which a log ends, or an empty report.
func reportIn(log string) *report {
	for _, line := range slices.Backward(strings.Split(log, "\n")) {
		if r := new(report); json.Unmarshal([]byte(line), r) == nil && r.Status != 0 {
			return r
		}
	}
	return new(report)
}

// healthy reports whether the refused disk has suffered nothing but kills and power cuts, so that
// the refusal needs a justification. With two hosts for one member, either may be the wrong one.
// The caller has the lock.
func (n *node) healthy(r *report) bool {
	switch d := n.disk; {
	case !d.ran, d.lost, d.stale, d.archived, slices.Contains(n.c.s.spares, n.member+"b"):
		return false
	case r.Reason == "removed": // if nodes may join, one of them may have removed this member
		return n.c.s.policy == ""
	case r.Reason == "cluster-replaced":
		return !n.c.neverServed(r.Facts.Self.ClusterID)
	}
	return true
}

// neverServed reports whether no client has seen a cluster. Such a cluster was bootstrapped with
// empty mount points, whose volumes then brought the real one back.
func (c *cluster) neverServed(id string) bool {
	return id != "" && !slices.ContainsFunc(c.history.all(), func(r record) bool { return strconv.FormatUint(r.cluster, 16) == id })
}

func TestWrongRefusals(t *testing.T) {
	n := &node{c: &cluster{s: &schedule{policy: "join"}}, disk: &disk{ran: true}}
	n.c.history.add(&record{cluster: 0xa1})
	for log, want := range map[string]bool{
		`{"status":43,"reason":"cluster-replaced","facts":{"self":{"clusterID":"a1"}}}`: true,
		`{"status":43,"reason":"cluster-replaced","facts":{"self":{"clusterID":"b2"}}}`: false,
		`{"status":43,"reason":"cluster-replaced"}`:                                     true,
		`{"status":43,"reason":"removed"}`:                                              false,
		`{"status":44,"reason":"damaged","msg":"removed from cluster"}`:                 true,
		"no JSON": true,
	} {
		if got := n.healthy(reportIn("{\"msg\":\"before\"}\n" + log + "\n")); got != want {
			t.Errorf("%s counts as a wrong refusal: %v, want %v", log, got, want)
		}
	}
}
