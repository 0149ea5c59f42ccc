package agent

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"slices"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/seed"
)

// lastMember is the only member with data. late is what the lost member does while the database
// is read.
type lastMember struct {
	Cluster          // nil: nothing else is called
	me, as  types.ID // as is the lost member
	list    etcdclient.List
	data    []byte
	late    func()
	leader  types.ID
	term    uint64
	peers   map[types.ID]etcdclient.Contact
}

func (s *lastMember) LocalList(context.Context) (etcdclient.List, error) { return s.list, nil }

func (s *lastMember) List(context.Context) (etcdclient.List, error) {
	if s.leader != 0 {
		return s.list, nil
	}
	return etcdclient.List{}, &etcdclient.Error{Reason: etcdclient.NoQuorum, What: "list", Err: errors.New("etcdserver: request timed out")}
}

func (s *lastMember) Status(context.Context, string) (etcdclient.Status, error) {
	return etcdclient.Status{Version: "3.7.1", MemberID: s.me, Leader: s.leader, Term: s.term, Applied: 2}, nil
}

func (s *lastMember) Peers(context.Context, string) (map[types.ID]etcdclient.Contact, error) {
	return s.peers, nil
}

func (s *lastMember) Snapshot(context.Context) (io.ReadCloser, error) {
	s.late()
	return io.NopCloser(bytes.NewReader(s.data)), nil
}

func (*lastMember) Close() error { return nil }

// namelessOf is a snapshot of a node's database in which the member m2 has no name, as after
// etcdctl member add.
func namelessOf(t *testing.T, n *node) []byte {
	t.Helper()
	data := readWhole(t, n.data)
	data = bytes.ReplaceAll(data[:len(data)-sha256.Size], []byte(`"name":"m2"`), []byte(`"none":"m2"`))
	sum := sha256.Sum256(data)
	return append(data, sum[:]...)
}

// TestRescueLateStart: while the survivor's database is read, the machine that had never started
// starts. Its member must not get a second disk.
func TestRescueLateStart(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		late func(s *lastMember, published []byte)
		why  string // "": the place is taken
	}{
		{"it stays off", func(*lastMember, []byte) {}, ""},
		{"it leads", func(s *lastMember, _ []byte) { s.leader = s.as }, "the cluster has no quorum"},
		{"it was connected, and is gone again", func(s *lastMember, _ []byte) { s.peers = map[types.ID]etcdclient.Contact{s.as: {}} }, "none of them was connected to it since it started"},
		{"it published itself, and the survivor was restarted", func(s *lastMember, published []byte) { s.data = published }, "it published itself while the database was read"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			l := newLab(t, 2)
			source, here := l.node(t, "m1"), l.node(t, "m2")
			plan := source.plan(t)
			must(t, plan.Apply(t.Context(), zap.NewNop()))
			s := &lastMember{me: plan.MemberID, data: namelessOf(t, source), term: 1}
			s.list = etcdclient.List{ClusterID: plan.ClusterID, Members: slices.Clone(plan.Members)}
			for i := range s.list.Members {
				if m := &s.list.Members[i]; m.ID != s.me {
					s.as, m.Name, m.ClientURLs = m.ID, "", nil
				}
			}
			s.late = func() { tt.late(s, readWhole(t, source.data)) }
			cfg := Rescue{Config: here.config(t), As: s.as, Endpoints: []string{clientURL("m1")}, Name: "m2", PeerURLs: []string{l.peerURL("m2")}, Said: func(Condition) {}}
			cfg.Admit = func([]string, barrier.DialFunc) (Cluster, error) { return s, nil }
			_, err := RescueMember(t.Context(), cfg, false)
			state := here.state(t)
			if tt.why == "" {
				if err != nil || state.Kind != seed.Valid || state.MemberID != s.as {
					t.Errorf("%v, %+v", err, state)
				}
				return
			}
			wantRefusal(t, err, exit.Unsafe, "no-rescue", tt.why, "nothing was changed")
			if state.Kind != seed.Empty || len(state.Staged)+len(state.Leftovers) > 0 {
				t.Errorf("left behind: %+v", state)
			}
		})
	}
}
