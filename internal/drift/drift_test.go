package drift

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
)

// TestMembersProduct: every state of a member in the records and in the cluster has its
// standing and the commands that fix it. Two other members are healthy.
func TestMembersProduct(t *testing.T) {
	t.Parallel()
	url := func(name string) []string { return []string{"http://" + name + ":2380"} }
	silent, alarm := errors.New("connection refused"), etcdclient.Status{Errors: []string{"NOSPACE"}}
	for _, record := range []bool{true, false} {
		for _, listed := range []string{"", "voter", "learner"} {
			for _, started := range []bool{true, false} {
				for _, state := range []string{"well", "silent", "alarm"} {
					for _, othersWell := range []bool{true, false} {
						name := fmt.Sprint(record, listed, started, state, othersWell)
						if listed == "" && (!started || state != "well" || !record) || !started && state != "silent" {
							continue
						}
						s := sides{known: true, asked: true, ctl: "etcdctl --endpoints=E", promote: "etcdinit promote", seen: map[types.ID]MemberStatus{}}
						for i, n := range []string{"a", "b"} {
							s.peers = append(s.peers, discovery.Peer{Name: n, PeerURLs: url(n)})
							id := types.ID(10 + i)
							s.list.Members = append(s.list.Members, etcdclient.Member{ID: id, Name: n, PeerURLs: url(n), ClientURLs: []string{"http://" + n + ":2379"}})
							s.seen[id] = MemberStatus{Status: etcdclient.Status{MemberID: id, Leader: 10}}
						}
						if !othersWell {
							s.seen[11] = MemberStatus{Err: silent}
						}
						if record {
							s.peers = append(s.peers, discovery.Peer{Name: "c", PeerURLs: url("c")})
						}
						if listed != "" {
							m := etcdclient.Member{ID: 12, PeerURLs: url("c"), IsLearner: listed == "learner"}
							if started {
								m.Name, m.ClientURLs = "c", []string{"http://c:2379"}
							}
							s.list.Members = append(s.list.Members, m)
							switch state {
							case "silent":
								s.seen[12] = MemberStatus{Err: silent}
							case "alarm":
								s.seen[12] = MemberStatus{Status: alarm}
							default:
								s.seen[12] = MemberStatus{Status: etcdclient.Status{MemberID: 12, Leader: 10}}
							}
						}
						rows := s.rows()
						if len(rows) != 3 {
							t.Fatalf("%s: %d rows", name, len(rows))
						}
						i := slices.IndexFunc(rows, func(r Row) bool { return r.Name == "c" || r.Name == "(c)" })
						if i < 0 {
							t.Fatalf("%s: %+v", name, rows)
						}
						row := rows[i]
						want, command := Same, ""
						switch {
						case listed == "":
							want, command = Missing, "etcdctl --endpoints=E member add c --learner --peer-urls=http://c:2380"
						case !record:
							want, command = Unknown, "etcdctl --endpoints=E member remove c"
							if listed == "voter" && !othersWell {
								command = "" // without it there would be no quorum
							}
						case !started:
							want, command = Unstarted, "etcdctl --endpoints=E member remove c"
						case listed == "learner" && state == "silent":
							want, command = LearnerUnreachable, "etcdctl --endpoints=E member remove c"
						case listed == "learner":
							want, command = Learner, "etcdinit promote"
						case state == "silent":
							want = Unreachable
						case state == "alarm":
							want = Unhealthy
						}
						if row.State != want || strings.Join(row.Commands, ";") != command || (row.Why == "") != (want == Same) {
							t.Errorf("%s: %+v, want %s with %q", name, row, want, command)
						}
					}
				}
			}
		}
	}
}

// TestMembersMoved: a member that is listed at another URL than its record has.
func TestMembersMoved(t *testing.T) {
	t.Parallel()
	s := sides{
		known: true, asked: true, ctl: "etcdctl", seen: map[types.ID]MemberStatus{},
		peers: []discovery.Peer{{Name: "a", PeerURLs: []string{"http://a:2380"}}},
		list:  etcdclient.List{Members: []etcdclient.Member{{ID: 0xa, Name: "a", PeerURLs: []string{"http://192.0.2.1:2380"}, ClientURLs: []string{"http://a:2379"}}}},
	}
	rows := s.rows()
	if len(rows) != 1 || rows[0].State != Moved || rows[0].Commands[0] != "etcdctl member update a --peer-urls=http://a:2380" {
		t.Errorf("%+v", rows)
	}
	s.peers[0].PeerURLs = []string{"http://[2001:db8::1]:2380"} // brackets are a pattern for a shell
	if rows = s.rows(); rows[0].Commands[0] != "etcdctl member update a --peer-urls='http://[2001:db8::1]:2380'" {
		t.Errorf("%+v", rows)
	}
	s.peers, s.known = nil, false // without records, no member is a stranger
	if rows = s.rows(); len(rows) != 1 || rows[0].State != Same {
		t.Errorf("%+v", rows)
	}
}

// TestMembersOfAnotherCluster: if the records have no member of a cluster, no command adds or removes
// members there.
func TestMembersOfAnotherCluster(t *testing.T) {
	t.Parallel()
	s := sides{known: true, asked: true, ctl: "etcdctl", seen: map[types.ID]MemberStatus{}, peers: []discovery.Peer{{Name: "a", PeerURLs: []string{"http://a:2380"}}}}
	for id, name := range map[types.ID]string{1: "x", 2: "y", 3: "z"} {
		s.list.Members = append(s.list.Members, etcdclient.Member{ID: id, Name: name, PeerURLs: []string{"http://" + name + ":2380"}, ClientURLs: []string{"http://" + name + ":2379"}})
	}
	for _, row := range s.rows() {
		if len(row.Commands) > 0 || !strings.Contains(row.Why, "another cluster") {
			t.Errorf("%+v", row)
		}
	}
}
