package removal

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
)

func TestSurplus(t *testing.T) {
	const hosts, pods = ".example.org", ".etcd.prod.svc.cluster.local"
	for _, tt := range []struct {
		name, domain, members string // a member in parentheses has never started
		n                     int
		want, reason          string
	}{
		{"numeric order", hosts, "etcd-10 etcd-9 etcd-11 etcd-08", 2, "etcd-11 etcd-10", ""},
		{"names without numbers", hosts, "charlie alfa bravo", 2, "charlie", ""},
		{"names of different lengths", hosts, "echo charlie golf", 2, "golf", ""},
		{"leading zeros", hosts, "etcd-007 etcd-10 etcd-008", 2, "etcd-10", ""},
		{"gaps between hosts", hosts, "etcd-0 etcd-5 etcd-7", 3, "", ""},
		{"a member without a name is last", hosts, "(a) b c", 2, "a", ""},
		{"it is last wherever it is listed", hosts, "b (a) c", 2, "a", ""},
		{"two members without a name", hosts, "a (b) (c)", 2, "", "ambiguous-member"},
		{"equal names", hosts, "default default default", 2, "", "ambiguous-member"},
		{"pods", pods, "etcd-10 etcd-9 etcd-0", 10, "etcd-10", ""},
		{"a pod is being replaced", pods, "etcd-0 etcd-2 etcd-3", 3, "etcd-3", ""},
		{"a pod has not started", pods, "etcd-0 (etcd-1) etcd-2 (etcd-3) etcd-4", 3, "etcd-4 etcd-3", ""},
		{"pods that begin at 1", pods, "etcd-1 etcd-2 etcd-3", 3, "", "ambiguous-member"},
		{"pods that begin at 1 and fit", pods, "etcd-1 etcd-2", 3, "", ""},
		{"two StatefulSets", pods, "a-0 a-1 b-7", 3, "", ""},
		{"a Service for each member", ".prod.svc.cluster.local", "etcd-1 etcd-2 etcd-3", 3, "", ""},
	} {
		var list etcdclient.List
		var names, got []string
		for i, word := range strings.Fields(tt.members) {
			name := strings.Trim(word, "()")
			m := etcdclient.Member{ID: types.ID(i), PeerURLs: []string{"https://" + name + tt.domain + ":2380"}}
			if name == word {
				m.Name = name
			}
			list.Members, names = append(list.Members, m), append(names, name)
		}
		members, refusal := surplus(tt.n, list, nil)
		for _, m := range members {
			got = append(got, names[m.ID])
		}
		if strings.Join(got, " ") != tt.want || (refusal != nil) != (tt.reason != "") || refusal != nil && string(refusal.Reason) != tt.reason {
			t.Errorf("%s: got %v, %v", tt.name, got, refusal)
		}
	}
}

func TestDiscoveryShowsTheFirstPod(t *testing.T) {
	const domain = ".etcd.prod.svc"
	var list etcdclient.List
	for _, name := range []string{"etcd-1", "etcd-2", "etcd-3"} {
		list.Members = append(list.Members, etcdclient.Member{Name: name, PeerURLs: []string{"https://" + name + domain + ":2380"}})
	}

	members, refusal := surplus(3, list, []discovery.Peer{{Host: "etcd-0" + domain}})

	require.Nil(t, refusal)
	assert.Equal(t, list.Members[2:], members)
}

func TestDownToNeedsAClearChoice(t *testing.T) {
	otherCluster := []discovery.Peer{{Name: "etcd-1", PeerURLs: []string{"http://etcd-1.example.net:2380"}}}
	sameNames := func(m *model) {
		for i := range m.list.Members {
			m.list.Members[i].Name = "default"
		}
	}
	noQuorum := func(m *model) {
		sameNames(m)
		m.listErrors = slices.Repeat([]error{failure(etcdclient.NoQuorum)}, 100)
	}
	for _, tt := range []struct {
		name   string
		size   int
		peers  []discovery.Peer
		setup  func(*model)
		reason string
	}{
		{name: "discovery lists another cluster", size: 5, peers: otherCluster, reason: "wrong-cluster"},
		{name: "that does not matter if no member is surplus", size: 3, peers: otherCluster},
		{name: "equal names", size: 5, setup: sameNames, reason: "ambiguous-member"},
		{name: "equal names, and no quorum", size: 5, setup: noQuorum, reason: "removal-delayed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newModel(t, tt.size)
				if tt.setup != nil {
					tt.setup(m)
				}

				_, err := m.run(Options{DownTo: 3, Peers: tt.peers})

				assert.EqualValues(t, tt.reason, exit.ReasonOf(err))
				assert.Empty(t, m.changes)
			})
		})
	}
}

func TestDownToRemovesEachMemberOnce(t *testing.T) {
	for name, setup := range map[string]func(*model){
		"the replies are lost": func(m *model) { m.loseReply = true },
		"the list lags":        func(m *model) { m.lags = true },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newModel(t, 5)
				setup(m)

				result, err := m.run(Options{DownTo: 3})

				require.NoError(t, err)
				assert.Equal(t, []string{"remove 5", "remove 4"}, m.changes)
				require.Len(t, result.Members, 2)
				assert.Equal(t, Removed, result.Members[0].Outcome)
				assert.Equal(t, Removed, result.Members[1].Outcome)
			})
		})
	}
}

func TestSurplusMemberStarts(t *testing.T) {
	r := removal{DownTo: 3, result: &Result{}}
	list := newModel(t, 5).list
	for _, name := range []string{"", list.Members[1].Name} {
		list.Members[1].Name = name
		require.Nil(t, r.addSurplus(list))
	}
	if len(r.result.Members) != 2 || r.target(list.Members[1].ID) != nil {
		t.Errorf("targets: %v", r.result.Members)
	}
}

// leaderless is a cluster whose member list waits for a quorum until the request ends.
type leaderless struct{ *model }

func (leaderless) List(ctx context.Context) (etcdclient.List, error) {
	<-ctx.Done()
	return etcdclient.List{}, failure(etcdclient.NoQuorum)
}

func TestDownTo(t *testing.T) {
	for _, tt := range []struct {
		name            string
		size            int
		down            []types.ID
		local           []int // without a quorum: the size of each endpoint's own list; 0: no answer
		changes, reason string
	}{
		{name: "five to three", size: 5, changes: "remove 5, remove 4"},
		{name: "a member that is down goes first", size: 5, down: []types.ID{4}, changes: "remove 4, remove 5"},
		{name: "the rest has no quorum", size: 5, down: []types.ID{2, 3}, reason: "removal-risks-quorum"},
		{name: "nothing to remove", size: 3, down: []types.ID{2}},
		{name: "no quorum and nothing to remove", local: []int{0, 3, 0}},
		{name: "no quorum, and one list is longer", local: []int{3, 4, 0}, reason: "removal-delayed"},
		{name: "no member answers", local: []int{0, 0, 0}, reason: "removal-delayed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newModel(t, tt.size)
				m.down = tt.down
				var cluster Cluster = m
				if tt.local != nil {
					cluster = leaderless{m}
				}
				endpoints := []string{"a", "b", "c"}
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				result, err := Remove(ctx, Options{
					DownTo: 3, Endpoints: endpoints, Log: zap.NewNop(), OnWait: func(progress.Wait) {},
					Connect: func([]string) (Cluster, error) { return cluster, nil },
					LocalMembers: func(ctx context.Context, endpoint string) (etcdclient.List, error) {
						if size := tt.local[slices.Index(endpoints, endpoint)]; size > 0 {
							return newModel(t, size).list, ctx.Err()
						}
						return etcdclient.List{}, fmt.Errorf("%s is down", endpoint)
					},
				})
				if string(exit.ReasonOf(err)) != tt.reason || strings.Join(m.changes, ", ") != tt.changes {
					t.Fatalf("error %v, changes %v", err, m.changes)
				}
				if err == nil && (result.Voters != 3 || result.Unconfirmed != (tt.local != nil)) {
					t.Errorf("got %+v", result)
				}
			})
		})
	}
}
