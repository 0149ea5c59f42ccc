package verdict

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/start/barrier"
)

// In these tables, member 0 of the cluster "old" restarts. A peer's index is its node number.

// answerOf returns the answer of an etcd that lists these nodes as started. A node with + is a learner.
func answerOf(cluster, nodes string) (a barrier.EtcdAnswer) {
	a.Kind = barrier.Etcd
	a.ClusterID = cluster
	for word := range strings.FieldsSeq(nodes) {
		id, learner := strings.CutSuffix(word, "+")
		a.Members = append(a.Members, barrier.Member{ID: id, PeerURLs: url(int(id[0] - '0')), Started: true, Learner: learner})
	}
	return a
}

// voter returns a stored voter that the discovery source lists too.
func voter(a barrier.EtcdAnswer) Peer {
	return Peer{Stored: true, Voter: true, Discovered: true, FromSource: true, Answer: a}
}

func learner(a barrier.EtcdAnswer) Peer {
	return Peer{Stored: true, Discovered: true, FromSource: true, Answer: a}
}

// onlyStored returns a stored voter that discovery does not list.
func onlyStored(a barrier.EtcdAnswer) Peer { return Peer{Stored: true, Voter: true, Answer: a} }

// onlyInSource returns a peer of the discovery source that the data does not list.
func onlyInSource(a barrier.EtcdAnswer) Peer {
	return Peer{Discovered: true, FromSource: true, Answer: a}
}

// onlyInList returns an entry of initial-cluster that the data does not list.
func onlyInList(a barrier.EtcdAnswer) Peer { return Peer{Discovered: true, Answer: a} }

// asMemberZero completes a table's disk and peers.
func asMemberZero(d Disk, peers []Peer) (Disk, []Peer) {
	d.Cluster = "old"
	d.Member = "0"
	d.PeerURLs = url(0)
	for i := range peers {
		peers[i].Name = strconv.Itoa(i)
		peers[i].URLs = url(i)
		peers[i].Own = i == 0
	}
	return d, peers
}

func TestDecide(t *testing.T) {
	var none barrier.EtcdAnswer
	down := voter(none)
	ours := voter(answerOf("old", "0 1 2 3 4"))
	rival := answerOf("new", "0 1 2 3 4")
	unrelated := answerOf("other", "7 8 9")
	for _, tt := range []struct {
		name      string
		disk      Disk
		peers     []Peer
		want      Verdict
		witnesses string // the ID of their cluster
	}{
		{"no peer answers", Disk{}, []Peer{down, down, down}, Start, ""},
		{"another member answers at the own URL", Disk{}, []Peer{ours, ours, down}, Start, ""},
		{"a seed that is listed as started", Disk{NeverRan: true}, []Peer{down, ours, down}, RolledBack, "old"},
		{"a seed whose ID has started in another cluster", Disk{NeverRan: true}, []Peer{down, voter(rival), down}, Contested, "new"},

		{"a rival has two of three voters", Disk{}, []Peer{down, voter(rival), voter(rival)}, Replaced, "new"},
		{"a rival has two of four voters", Disk{}, []Peer{down, voter(rival), voter(rival), down}, Contested, "new"},
		{
			"two rivals have one voter each",
			Disk{},
			[]Peer{down, voter(answerOf("newer", "0 1")), voter(rival)},
			Contested, "new",
		},
		{
			"a rival has most stored members, and discovery lists none of them",
			Disk{},
			[]Peer{down, onlyStored(rival), onlyStored(rival)},
			Replaced, "new",
		},
		{
			"a rival has most entries of initial-cluster, and no stored member",
			Disk{},
			[]Peer{down, onlyStored(none), onlyStored(none), onlyInList(rival), onlyInList(rival)},
			Replaced, "new",
		},
		{
			"a rival has most discovered peers, and is no larger than this cluster",
			Disk{},
			[]Peer{down, onlyStored(ours.Answer), onlyStored(none), onlyInSource(rival), onlyInSource(rival)},
			Contested, "new",
		},
		{"a noted rival has one voter", Disk{ReplacedBy: []string{"new"}}, []Peer{down, voter(rival), down}, Replaced, "new"},
		{"another rival was noted", Disk{ReplacedBy: []string{"newer"}}, []Peer{down, voter(rival), down}, Contested, "new"},
		{
			"a noted rival, and a learner makes no quorum",
			Disk{ReplacedBy: []string{"new"}},
			[]Peer{down, voter(rival), ours, learner(ours.Answer)},
			Replaced, "new",
		},
		{
			"a noted rival, and an answer at the own URL makes no quorum",
			Disk{ReplacedBy: []string{"new"}},
			[]Peer{ours, voter(rival), ours},
			Replaced, "new",
		},
		{
			"restored as the only voter and the only discovered peer",
			Disk{JustRestored: true},
			[]Peer{down, onlyInList(rival), onlyInList(rival)},
			Contested, "new",
		},

		{"an unrelated cluster at the stored URLs", Disk{}, []Peer{down, voter(unrelated), voter(unrelated)}, Start, ""},
		{
			"an unrelated cluster in the discovery source, beside a rival",
			Disk{},
			[]Peer{down, onlyStored(rival), onlyStored(none), onlyInSource(unrelated), onlyInSource(unrelated)},
			Contested, "new",
		},
		{
			"an unrelated cluster at one stored URL and in the discovery source",
			Disk{},
			[]Peer{down, voter(unrelated), onlyInSource(unrelated), onlyInSource(unrelated)},
			Start, "",
		},
		{
			"a rival at no stored URL counts only where it lists this node",
			Disk{},
			[]Peer{down, onlyInSource(rival), onlyInSource(answerOf("new", "1 2 3")), onlyInSource(answerOf("new", "1 2 3"))},
			Contested, "new",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := Decide(asMemberZero(tt.disk, tt.peers))
			assert.Equal(t, tt.want, got.Verdict)
			assert.Equal(t, tt.witnesses, got.Cluster())
		})
	}
}

// TestDecideRemoval checks when a report of a removal counts. With Proven and a quorum, the data may be moved aside.
func TestDecideRemoval(t *testing.T) {
	removedAmong := func(nodes string) barrier.EtcdAnswer {
		a := answerOf("old", nodes)
		a.Removed = true
		return a
	}
	down := voter(barrier.EtcdAnswer{})
	joining := learner(barrier.EtcdAnswer{})
	lists := voter(answerOf("old", "0 1 2 3"))
	forced := voter(removedAmong("1"))
	ofTwo := voter(removedAmong("1 2"))
	ofThree := voter(removedAmong("1 2 3"))
	start := Result{Verdict: Start}
	removed := func(proof Proof) Result { return Result{Verdict: Removed, Proof: proof} }
	byQuorum := func(proof Proof) Result { return Result{Verdict: Removed, Proof: proof, WitnessesAreQuorum: true} }
	for _, tt := range []struct {
		name  string
		disk  Disk
		peers []Peer
		want  Result
	}{
		{"both other voters report it", Disk{}, []Peer{down, ofTwo, ofTwo}, byQuorum(Proven)},
		{"one of two other voters reports it", Disk{}, []Peer{down, ofTwo, down}, removed(Unconfirmed)},
		{"the data records it too", Disk{Removed: true}, []Peer{down, ofTwo, down}, removed(Proven)},
		{"the only other voter reports it", Disk{}, []Peer{down, forced}, byQuorum(Unprovable)},
		{"half of the stored voters report it", Disk{}, []Peer{down, ofThree, ofThree, down}, byQuorum(Unconfirmed)},
		{"a stored learner adds no proof", Disk{}, []Peer{down, ofTwo, down, learner(ofTwo.Answer)}, removed(Unconfirmed)},
		{"a report at the own URL adds no proof", Disk{}, []Peer{ofTwo, ofTwo, down}, removed(Unconfirmed)},
		{"listed learners do not raise the quorum", Disk{}, []Peer{down, voter(removedAmong("1 2+ 3+"))}, byQuorum(Unprovable)},
		{"the only stored voter, and its learner reports it", Disk{}, []Peer{down, learner(forced.Answer)}, byQuorum(Unprovable)},

		{"three of four voters still have it", Disk{}, []Peer{down, forced, lists, lists}, start},
		{"two of four voters still have it", Disk{}, []Peer{down, forced, lists, down}, byQuorum(Unconfirmed)},
		{"a learner still lists it", Disk{}, []Peer{down, forced, down, learner(lists.Answer)}, byQuorum(Unconfirmed)},
		{"only the etcd at the own URL still lists it", Disk{}, []Peer{lists, forced, down}, byQuorum(Unconfirmed)},
		{"another cluster lists the same ID", Disk{}, []Peer{down, forced, voter(answerOf("new", "0 1 2"))}, byQuorum(Unconfirmed)},
		{"this member is a learner, and one of three voters lists it", Disk{}, []Peer{joining, forced, lists, down}, byQuorum(Unconfirmed)},
		{"this member is a learner, and two of three voters list it", Disk{}, []Peer{joining, forced, lists, lists}, start},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := Decide(asMemberZero(tt.disk, tt.peers))
			got.Witnesses = nil
			assert.Equal(t, tt.want, got)
		})
	}
}

// TestStartIsCertain checks that the round ends early only if no pending answer could stop the start.
func TestStartIsCertain(t *testing.T) {
	down := voter(barrier.EtcdAnswer{})
	pending := down
	pending.AnswerPending = true
	ours := voter(answerOf("old", "0 1 2"))
	notStarted := voter(answerOf("old", "0 1 2"))
	notStarted.Answer.Members[0].Started = false
	duplicate := ours
	duplicate.Answer.IsAskingMember = true
	rival := answerOf("new", "0 1 2")
	unrelated := answerOf("other", "7 8 9")
	for _, tt := range []struct {
		name  string
		disk  Disk
		peers []Peer
		want  bool
	}{
		{"a quorum lists this member", Disk{}, []Peer{down, ours, pending}, true},
		{"a quorum of five lists this member", Disk{}, []Peer{down, ours, ours, pending, pending}, true},
		{"no quorum lists it yet", Disk{}, []Peer{down, ours, down, pending, pending}, false},
		{"the own URL has not answered", Disk{}, []Peer{pending, ours, ours}, false},
		{"this member answers at its own URL", Disk{}, []Peer{duplicate, ours, pending}, false},
		{"a seed may yet be listed as started", Disk{NeverRan: true}, []Peer{down, notStarted, pending}, false},
		{"the data records a removal", Disk{Removed: true}, []Peer{down, ours, pending}, false},
		{"a noted rival may yet answer", Disk{ReplacedBy: []string{"new"}}, []Peer{down, ours, pending}, false},
		{"a rival has answered", Disk{}, []Peer{down, ours, voter(rival)}, false},
		{"the pending peers cannot outnumber this cluster", Disk{}, []Peer{down, ours, pending, pendingInSource()}, true},
		{"the pending peers can outnumber this cluster", Disk{}, []Peer{down, ours, pending, pendingInSource(), pendingInSource()}, false},
		{
			"a pending voter can link another cluster of the discovery source to this one",
			Disk{},
			[]Peer{down, ours, pending, onlyInSource(unrelated), onlyInSource(unrelated)},
			false,
		},
		{
			"another cluster of initial-cluster cannot be linked to this one",
			Disk{},
			[]Peer{down, ours, pending, onlyInList(unrelated), onlyInList(unrelated)},
			true,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			assert.Equal(t, tt.want, StartIsCertain(asMemberZero(tt.disk, tt.peers)))
		})
	}
}

func pendingInSource() Peer { return Peer{Discovered: true, FromSource: true, AnswerPending: true} }
