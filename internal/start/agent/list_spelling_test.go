package agent

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

// respelledURL is another spelling of ipURL that needs no name server.
func (n *node) respelledURL() string { return "http://" + n.addr("0:0:0:0:0:FFFF:"+n.ip) }

// respell changes the URLs of these members in the flags that withList has set.
func (n *node) respell(members ...*node) {
	for i := range n.flags {
		for _, m := range members {
			n.flags[i].Value = strings.ReplaceAll(n.flags[i].Value, m.ipURL(), m.respelledURL())
		}
	}
}

func TestListKeepsItsSpelling(t *testing.T) {
	t.Parallel()
	nodes := newLab(t, 3).nodes(t)
	var runs []*running
	for _, n := range nodes {
		list := n.withList(t, "new", nodes...)
		n.respell(nodes...)
		runs = append(runs, n.start(t, list))
	}
	allOK(t, runs)
	wantBootstrapped(t, nodes...)
	for _, n := range nodes {
		stock := membership.NewMember(n.name, types.MustNewURLs([]string{n.respelledURL()}), labToken, nil)
		assert.Equal(t, stock.ID, n.state(t).MemberID)
	}
}

func TestListsInTwoSpellingsStartNoCluster(t *testing.T) {
	t.Parallel()
	nodes := newLab(t, 2).nodes(t)
	first := nodes[0].start(t, nodes[0].withList(t, "new", nodes...))
	list := nodes[1].withList(t, "new", nodes...)
	nodes[1].respell(nodes[1])
	nodes[1].start(t, list)
	first.sees("plans another cluster", nodes[1].respelledURL())
	wantUnseeded(t, nodes...)
}

// Each node has its own entry in another spelling than its peers and the snapshot do.
func TestRestoreIgnoresSpelling(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		grown   bool // each node lists those before it, as kubeadm does
		file    string
		hasSize bool
	}{
		"location":          {},
		"--size":            {hasSize: true},
		"named file":        {file: snapshotNameAt(1)},
		"grown, location":   {grown: true},
		"grown, --size":     {grown: true, hasSize: true},
		"grown, named file": {grown: true, file: snapshotNameAt(1)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := newLab(t, 3).nodes(t)
			place := filepath.Join(backupOf(t, nodes...), tt.file)
			var runs []*running
			for i, n := range nodes {
				list := n.withList(t, "new", nodes...)
				if tt.grown {
					list = n.withList(t, []string{"new", "existing", "existing"}[i], nodes[:i+1]...)
				}
				n.respell(n)
				options := []func(*Config){list, restoreFrom(t, place)}
				if tt.hasSize {
					options = append(options, givenSize(3))
				}
				runs = append(runs, n.start(t, options...))
			}
			allOK(t, runs)
			wantRestoredMembers(t, 3, nodes...)
			require.Equal(t, []string{nodes[2].ipURL()}, nodes[2].state(t).Self.PeerURLs)
		})
	}
}
