package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/boottime"
	"github.com/etcdinit/etcdinit/internal/clustertest"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/peerset"
	"github.com/etcdinit/etcdinit/seed"
)

// consulting is an agent "c" with an empty disk whose member voted in a running
// cluster of a, b and c, and that answers at its own peer URL.
func consulting(t *testing.T) (a *agent, f *clustertest.Fake, url string) {
	t.Helper()
	a = wordsAgent(t, "c", "a", "b", "c")
	f = clustertest.New()
	for i, m := range a.plan.Members {
		for j := range f.Listed.Members {
			if f.Listed.Members[j].Name == m.Name {
				f.Listed.Members[j].PeerURLs = a.plan.Members[i].PeerURLs
			}
		}
	}
	f.Listed.Members[2].IsLearner = false
	f.Unreachable[clustertest.LearnerID] = 1 << 20 // it does not run
	url = freeURL(t)
	var err error
	a.barrier, err = barrier.Open(t.Context(), barrier.Config{
		Start: barrier.Start{Plan: barrierPlan(a.plan), State: barrier.Waiting}, Listen: []string{url}, Clock: boottime.Now, Log: a.Log,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := a.barrier.Close(); err != nil {
			t.Error(err)
		}
	})
	a.watcher, a.callers = &peerset.Watcher{}, a.barrier.Callers
	a.IfRunning = decision.Replace
	a.Admit = func([]string, etcdclient.DialFunc) (etcdclient.Cluster, error) { return f, nil }
	return a, f, url
}

// freeURL is a peer URL on this host where nothing listens.
func freeURL(t *testing.T) string {
	t.Helper()
	var lc net.ListenConfig
	l, err := lc.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err = l.Close(); err != nil {
		t.Fatal(err)
	}
	return "http://" + l.Addr().String()
}

// calls is the call of an etcd to a member's URL, for the member with this ID.
func calls(t *testing.T, url, from string, to types.ID, peerURLs string) {
	t.Helper()
	if err := call(t.Context(), url, from, to, peerURLs); err != nil {
		t.Fatal(err)
	}
}

func call(ctx context.Context, url, from string, to types.ID, peerURLs string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/raft/stream/message/"+from, http.NoBody)
	if err != nil {
		return err
	}
	for name, value := range map[string]string{"X-Server-From": from, "X-Raft-To": to.String(), "X-Etcd-Cluster-ID": "c0ffee", "X-PeerURLs": peerURLs} {
		req.Header.Set(name, value)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer http.DefaultClient.CloseIdleConnections()
	if err := resp.Body.Close(); err != nil || resp.StatusCode != http.StatusNotFound {
		return fmt.Errorf("HTTP %d, %w: a member that joins answers 404", resp.StatusCode, err)
	}
	return nil
}

func (a *agent) mustConsult(t *testing.T) decision.Running {
	t.Helper()
	if err := a.consult(t.Context()); err != nil {
		t.Fatal(err)
	}
	return a.cluster.says
}

// TestSteady: a voter is removed only if all other voters are healthy and reach this process
// at its URL, and if it does not answer anywhere; all that at each check during
// --replace-after.
func TestSteady(t *testing.T) {
	for _, tt := range []struct {
		name  string
		spoil func(a *agent, f *clustertest.Fake)
		why   string
	}{
		{"all are healthy", func(*agent, *clustertest.Fake) {}, ""},
		{"it runs elsewhere", func(_ *agent, f *clustertest.Fake) { f.Unreachable[clustertest.LearnerID] = 0 }, "it runs elsewhere"},
		{"another voter is silent", func(_ *agent, f *clustertest.Fake) { f.Unreachable[2] = 1 << 20 }, "no answer"},
		{"another voter lags behind", func(_ *agent, f *clustertest.Fake) { f.Set(2, func(s *etcdclient.Status) { s.Applied = 8000 }) }, "has applied entry 8000 of 9000"},
		{"an alarm", func(_ *agent, f *clustertest.Fake) {
			f.Set(1, func(s *etcdclient.Status) { s.Errors = []string{"alarm:CORRUPT"} })
		}, "alarm:CORRUPT"},
		{"no leader", func(_ *agent, f *clustertest.Fake) { f.Set(1, func(s *etcdclient.Status) { s.Leader = 0 }) }, "is the leader"},
		{"another term", func(_ *agent, f *clustertest.Fake) { f.Set(2, func(s *etcdclient.Status) { s.Term = 5 }) }, "does not follow the leader"},
		{"a learner", func(_ *agent, f *clustertest.Fake) {
			f.Listed.Members = append(f.Listed.Members, etcdclient.Member{ID: 9, Name: "d", IsLearner: true, PeerURLs: []string{"http://d:2380"}})
		}, "it has a learner"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a, f, url := consulting(t)
			for _, from := range []string{"1", "2"} {
				calls(t, url, from, clustertest.LearnerID, "http://"+from+":2380")
			}
			tt.spoil(a, f)
			says := a.mustConsult(t)
			if says.Mine != decision.OldVoter || says.Steady != (tt.why == "") || tt.why != "" && !strings.Contains(a.cluster.why, tt.why) {
				t.Errorf("%+v, %q; want %q", says, a.cluster.why, tt.why)
			}
		})
	}
}

// TestNotDead: a voter that sees another host behind the lost member's name prevents the
// removal.
func TestNotDead(t *testing.T) {
	a, f, url := consulting(t)
	calls(t, url, "1", clustertest.LearnerID, "http://a:2380")
	calls(t, url, "2", 77, "http://b:2380") // for another member
	if says := a.mustConsult(t); says.Steady || !strings.Contains(a.cluster.why, "b (ID 2) does not call this node") {
		t.Errorf("%+v, %q", says, a.cluster.why)
	}
	calls(t, url, "2", clustertest.LearnerID, "http://b:2380")
	if says := a.mustConsult(t); !says.Steady {
		t.Errorf("%+v, %q", says, a.cluster.why)
	}
	f.Contacts = map[types.ID]etcdclient.Contact{clustertest.LearnerID: {Connected: true}} // its name points here, but it runs
	if says := a.mustConsult(t); says.Steady || !strings.Contains(a.cluster.why, "a (ID 1) hears from member c") {
		t.Errorf("%+v, %q", says, a.cluster.why)
	}
	for who, r := range a.cluster.received {
		a.cluster.received[who] = receipt{r.bytes, r.since - callTime}
	}
	if says := a.mustConsult(t); !says.Steady {
		t.Errorf("it has sent nothing for a while, but counts as connected: %+v, %q", says, a.cluster.why)
	}
	a.cluster.lostSince = 0
	f.Contacts[clustertest.LearnerID] = etcdclient.Contact{Received: 10}
	if says := a.mustConsult(t); !says.Steady || !says.Ripe {
		t.Errorf("%+v, %q", says, a.cluster.why)
	}
	f.Contacts[clustertest.LearnerID] = etcdclient.Contact{Received: 20} // its name points here, so no voter is connected to it, but it calls them
	if says := a.mustConsult(t); says.Steady || says.Ripe || !strings.Contains(a.cluster.why, "a (ID 1) hears from member c") {
		t.Errorf("%+v, %q", says, a.cluster.why)
	}
	if says := a.mustConsult(t); !says.Steady {
		t.Errorf("it has ended: %+v, %q", says, a.cluster.why)
	}
	f.Contacts = nil
	if says := a.mustConsult(t); says.Steady || !strings.Contains(a.cluster.why, "does not report its peer traffic") {
		t.Errorf("%+v, %q", says, a.cluster.why)
	}
}

// TestRipe: the time starts again after each check that fails, and for another directory.
func TestRipe(t *testing.T) {
	a, f, url := consulting(t)
	a.ReplaceAfter = 30 * time.Millisecond
	look := func() decision.Running {
		for _, from := range []string{"1", "2"} {
			calls(t, url, from, clustertest.LearnerID, "http://"+from+":2380")
		}
		return a.mustConsult(t)
	}
	if look().Ripe {
		t.Fatal("ripe at the first look")
	}
	time.Sleep(2 * a.ReplaceAfter)
	f.Unreachable[2] = 1
	if says := look(); says.Ripe || says.Steady {
		t.Errorf("b was silent: %+v", says)
	}
	if says := look(); says.Ripe || !says.Steady {
		t.Errorf("the first steady look after that: %+v", says)
	}
	time.Sleep(2 * a.ReplaceAfter)
	f.ListErrs = []error{&etcdclient.Error{Reason: etcdclient.NoQuorum, What: "list", Err: errors.New("no leader")}}
	if says := look(); !says.Hindered {
		t.Errorf("no quorum: %+v", says)
	}
	if says := look(); says.Ripe {
		t.Errorf("ripe across a look without a quorum: %+v", says)
	}
	time.Sleep(2 * a.ReplaceAfter)
	if says := look(); !says.Ripe {
		t.Errorf("not ripe after %v of steady looks: %+v", a.ReplaceAfter, says)
	}
	a.cluster.forget()
	if says := look(); says.Ripe {
		t.Error("ripe for another directory")
	}
}

// TestRemoveAgain: before a member is removed, a quorum of the member lists is checked again.
func TestRemoveAgain(t *testing.T) {
	a, f, _ := consulting(t)
	a.onDisk(t)
	a.mustConsult(t)
	if removed, err := a.removeOwnEntry(t.Context(), decision.Outcome{Rule: decision.RuleReplace}); removed || err != nil || len(f.Removed) > 0 {
		t.Errorf("removed %v by lists that do not agree: %v", f.Removed, err)
	}
	if a.cluster.says.Asked {
		t.Error("the cluster is not asked again")
	}
	f.Agreeing = 2
	a.mustConsult(t)
	if removed, err := a.removeOwnEntry(t.Context(), decision.Outcome{Rule: decision.RuleReplace}); !removed || err != nil || len(f.Removed) != 1 || f.Removed[0] != clustertest.LearnerID {
		t.Errorf("removed %t, %v: %v", removed, f.Removed, err)
	}
	if a.cluster.replaced != clustertest.LearnerID {
		t.Error("what was removed is forgotten")
	}
	if st, err := seed.Inspect(a.Etcd.DataDir, ""); err != nil || st.Removal == nil || st.Removal.MemberID != clustertest.LearnerID || st.Removal.Invited {
		t.Errorf("nothing on the disk tells of it: %+v, %v", st, err)
	}
}

// onDisk gives the agent a data directory, which is empty.
func (a *agent) onDisk(t *testing.T) {
	t.Helper()
	a.Etcd.DataDir, a.found = t.TempDir(), &peerset.Set{Self: 2}
	for _, m := range a.plan.Members {
		a.found.Peers = append(a.found.Peers, discovery.Peer{Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs})
	}
	if err := a.reinspect(); err != nil {
		t.Fatal(err)
	}
}

// TestCutShort: the note of a killed run counts only for this node's URLs, for the cluster
// that runs, and for a member that is no longer listed.
func TestCutShort(t *testing.T) {
	a, f, _ := consulting(t)
	note := seed.Removal{MemberID: clustertest.LearnerID, ClusterID: f.Listed.ClusterID, Name: "c", PeerURLs: a.plan.Self.PeerURLs}
	lists := func(cluster string, ids ...string) []barrier.PeerView {
		v := barrier.PeerView{Now: barrier.Runs, Last: barrier.Sighting{Kind: barrier.Etcd, ClusterID: cluster}}
		for _, id := range ids {
			v.Last.Members = append(v.Last.Members, barrier.Member{ID: id})
		}
		return []barrier.PeerView{v}
	}
	for name, tt := range map[string]struct {
		peers []barrier.PeerView
		spoil func(*seed.Removal)
		want  bool
	}{
		"removed":           {lists("c0ffee", "1", "2"), nil, true},
		"not removed":       {lists("c0ffee", "1", "2", clustertest.LearnerID.String()), nil, false},
		"another cluster":   {lists("bad", "1", "2"), nil, false},
		"another node's":    {lists("c0ffee", "1", "2"), func(r *seed.Removal) { r.PeerURLs = []string{"http://d:2380"} }, false},
		"nobody has a note": {lists("c0ffee", "1", "2"), func(r *seed.Removal) { *r = seed.Removal{} }, false},
	} {
		n := note
		if tt.spoil != nil {
			tt.spoil(&n)
		}
		a.state.Removal, a.view.Peers = &n, tt.peers
		if got := a.unfinishedRemoval() != nil; got != tt.want {
			t.Errorf("%s: cut short: %t", name, got)
		}
		if got := strings.Contains(a.unfinishedRemovalWords(), "had removed c (ID "); got != tt.want {
			t.Errorf("%s: %q", name, a.unfinishedRemovalWords())
		}
		for _, invited := range []bool{false, true} {
			n.Invited = invited
			if got := a.input(false).Running.Welcome; got != (tt.want && invited) {
				t.Errorf("%s: welcome %t, invited %t", name, got, invited)
			}
		}
	}
}

// TestConsultRefuses: another cluster answers, or the cluster has members without a record.
func TestConsultRefuses(t *testing.T) {
	a, f, _ := consulting(t)
	f.Listed.Members = append(f.Listed.Members, etcdclient.Member{ID: 9, Name: "d", PeerURLs: []string{"http://d:2380"}})
	if says := a.mustConsult(t); !says.Strangers {
		t.Errorf("%+v", says)
	}
	a.view.Peers = []barrier.PeerView{{Now: barrier.Runs, Last: barrier.Sighting{Kind: barrier.Etcd, ClusterID: "bad", URL: "http://a:2380"}}}
	if says := a.mustConsult(t); !says.Several || !strings.Contains(a.cluster.why, "bad at http://a:2380") {
		t.Errorf("another cluster on the client port: %+v, %q", says, a.cluster.why)
	}
}

// TestJoiningListed: a list without this disk's learner counts only after a while.
func TestJoiningListed(t *testing.T) {
	a, f, url := consulting(t)
	a.disk, a.state.MemberID, a.state.ClusterID = decision.DiskJoining, clustertest.LearnerID, f.Listed.ClusterID
	a.state.Record = &seed.Record{Kind: seed.RecordJoin}
	f.Listed.Members[2].IsLearner, f.Listed.Members[2].Name, f.Listed.Members[2].ClientURLs = true, "", nil
	calls(t, url, "1", clustertest.LearnerID, "http://a:2380")
	if says := a.mustConsult(t); !says.OnDisk || says.Mine != decision.NewLearner || says.Proved {
		t.Errorf("one of two has called: %+v", says)
	}
	calls(t, url, "2", clustertest.LearnerID, "http://localhost:2380")
	if says := a.mustConsult(t); !says.Proved || !says.Localhost {
		t.Errorf("both have called, one of them as localhost: %+v", says)
	}
	f.Listed.Members = f.Listed.Members[:2]
	if says := a.mustConsult(t); says.OnDisk || !says.Hindered {
		t.Errorf("not listed, seen once: %+v", says)
	}
	a.cluster.gone -= goneTime
	if says := a.mustConsult(t); says.OnDisk || says.Hindered {
		t.Errorf("not listed for a while: %+v", says)
	}
}

// TestInTouch: a learner that only this node cannot reach is not dead: a voter is connected to
// it, or does not say.
func TestInTouch(t *testing.T) {
	for name, tt := range map[string]struct {
		peers map[types.ID]etcdclient.Contact
		want  bool
	}{
		"connected": {map[types.ID]etcdclient.Contact{9: {Connected: true}}, true}, "no longer": {map[types.ID]etcdclient.Contact{9: {Connected: false}}, false},
		"never": {map[types.ID]etcdclient.Contact{}, false}, "not known": {nil, true},
	} {
		a, f, _ := consulting(t)
		a.cluster.conn.Cluster, a.cluster.list, f.Contacts = f, f.Listed, tt.peers
		if got := a.connectedToVoter(t.Context(), 9); got != tt.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// TestCallsKept: calls of the members from before the seed was written still count afterwards,
// when this node answers again.
func TestCallsKept(t *testing.T) {
	a, f, url := consulting(t)
	calls(t, url, "1", clustertest.LearnerID, "http://a:2380")
	calls(t, url, "2", 9, "http://b:2380")
	a.disk, a.state.MemberID, a.state.ClusterID = decision.DiskJoining, clustertest.LearnerID, f.Listed.ClusterID
	b, err := barrier.New(a.barrierConfig())
	if err != nil {
		t.Fatal(err)
	}
	if got := b.Callers(clustertest.LearnerID.String(), f.Listed.ClusterID.String()); len(got) != 1 || got[0].From != "1" {
		t.Errorf("callers for this member: %+v", got)
	}
}

// prevented: the cluster has just refused to add this node, because it has a learner.
func (a *agent) prevented() {
	a.cluster.refused, a.cluster.tried = &etcdclient.Error{Reason: etcdclient.LearnerLimit, What: "add", Err: errors.New("too many")}, a.clock()
}

// behindLearner is an agent whose node is not a member yet, and a learner that is before it and does
// not answer at its client URL. The agent's clock shows now.
func behindLearner(t *testing.T, replaceAfter time.Duration) (a *agent, learner *etcdclient.Member, now *time.Duration) {
	t.Helper()
	a, f, _ := consulting(t)
	now = new(time.Hour)
	a.ReplaceAfter, a.clock = replaceAfter, func() time.Duration { return *now }
	f.Listed.Members = f.Listed.Members[:2]
	learner = &f.Listed.Members[1]
	learner.IsLearner, f.Unreachable[learner.ID] = true, 1<<20
	return a, learner, now
}

// TestLearnerInTheWay: an addition that another learner has prevented is tried again only once
// a second while that learner is listed, and at once when it votes.
func TestLearnerInTheWay(t *testing.T) {
	a, f, _ := consulting(t)
	now := time.Hour
	a.clock = func() time.Duration { return now }
	f.Listed.Members[2] = etcdclient.Member{ID: 9, Name: "d", IsLearner: true, PeerURLs: []string{"http://d:2380"}}
	a.prevented()
	for _, look := range []struct {
		after    time.Duration
		hindered bool
	}{{0, true}, {triedAgain / 2, true}, {triedAgain / 2, true}, {0, false}} {
		now += look.after
		if says := a.mustConsult(t); says.Hindered != look.hindered {
			t.Errorf("%s later: %+v", look.after, says)
		}
	}
	a.prevented()
	a.mustConsult(t)
	f.Listed.Members[2].IsLearner = false
	if says := a.mustConsult(t); says.Hindered {
		t.Errorf("it votes: %+v", says)
	}
}

// TestLearnerIsDead: a learner that answers nowhere counts as dead after --replace-after, but not
// in the moments between the end of its agent and the start of its etcd.
func TestLearnerIsDead(t *testing.T) {
	for _, tt := range []struct{ replaceAfter, want time.Duration }{{0, callTime}, {time.Minute, time.Minute}} {
		a, _, now := behindLearner(t, tt.replaceAfter)
		a.view = a.barrier.View() // nobody has answered
		dead := func() bool {
			a.prevented()
			return a.mustConsult(t).Dead
		}
		first := dead()
		*now += tt.want - 1
		second := dead()
		*now++
		if third := dead(); first || second || !third {
			t.Errorf("--replace-after %v: dead at once: %t, just before %v: %t, then: %t", tt.replaceAfter, first, tt.want, second, third)
		}
	}
}

// TestLearnerCopies: an agent that joins gives no information, and a large database takes it
// longer than --replace-after. It is not dead.
func TestLearnerCopies(t *testing.T) {
	a, learner, now := behindLearner(t, time.Minute)
	url := freeURL(t)
	joining, err := barrier.Open(t.Context(), barrier.Config{
		Start: barrier.Start{Plan: barrierPlan(a.plan), State: barrier.Waiting}, Mute: true, Listen: []string{url}, Clock: boottime.Now, Log: a.Log,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer joining.Close()
	plan := barrierPlan(a.plan)
	for i := range plan.Members {
		if plan.Members[i].Name == learner.Name {
			plan.Members[i].PeerURLs = []string{url}
		}
	}
	a.barrier.Replan(plan)
	a.view = a.barrier.Round(t.Context())
	for i := range a.view.Peers { // the records have the same URL
		if p := &a.view.Peers[i]; p.Member.Name == learner.Name {
			p.Member.PeerURLs = learner.PeerURLs
		}
	}
	for range 3 {
		a.prevented()
		if a.mustConsult(t).Dead {
			t.Fatalf("an agent that joins counts as dead after %v", *now-time.Hour)
		}
		if want := "accepts one new member at a time, and " + learner.Name; !strings.Contains(a.cluster.why, want) {
			t.Fatalf("%s: want %q", a.cluster.why, want)
		}
		*now += time.Minute
	}
}

// TestLearnerElsewhere: if a learner does not answer at its name, as this node resolves it, it is
// replaced only after the members have called this node for it.
func TestLearnerElsewhere(t *testing.T) {
	for _, name := range []string{"", "c"} { // not started, and started
		a, f, url := consulting(t)
		a.IfRunning = decision.Join
		f.Listed.Members[2].IsLearner, f.Listed.Members[2].Name = true, name
		if says := a.mustConsult(t); !says.Hindered {
			t.Errorf("%q: no member calls this node, but %+v", name, says)
		}
		calls(t, url, "1", clustertest.LearnerID, "http://a:2380")
		if says := a.mustConsult(t); says.Hindered || says.Answers {
			t.Errorf("%q: the members call this node, but %+v: %s", name, says, a.cluster.why)
		}
	}
}

// TestVersionFits: an etcd that would end at its start never gets a place in the cluster.
func TestVersionFits(t *testing.T) {
	for _, tt := range []struct{ here, server, stored, why string }{
		{"3.6.1", "3.6.1", "3.6.0", ""},
		{"3.7.0", "3.6.1", "3.6.0", ""},
		{"3.5.9", "3.6.1", "3.6.0", "install etcd of that minor or newer"},
		{"3.7.0", "3.5.1", "", "one minor at a time"},
		{"3.6.0", "3.4.1", "", "one minor at a time"},
		{"", "3.6.1", "3.6.0", ""},
		{"", "3.4.1", "", "say it with --etcd-version"},
	} {
		a, f, _ := consulting(t)
		a.EtcdVersion = tt.here
		for _, id := range []types.ID{1, 2} {
			f.Set(id, func(s *etcdclient.Status) { s.Version, s.StorageVersion = tt.server, tt.stored })
		}
		if says := a.mustConsult(t); says.Unfit != (tt.why != "") || !strings.Contains(a.cluster.why, tt.why) {
			t.Errorf("%+v: %t, %q", tt, says.Unfit, a.cluster.why)
		}
		if strings.Contains(strings.Join(a.warnings, "\n"), "it is not known which etcd will run here") != (tt.here == "") {
			t.Errorf("%+v: warnings %q", tt, a.warnings)
		}
	}
}

// TestVersionsDiffer: the result does not depend on which voter is asked first.
func TestVersionsDiffer(t *testing.T) {
	settled, joined := etcdclient.Status{Version: "3.7.3", StorageVersion: "3.7.0"}, etcdclient.Status{Version: "3.7.3", StorageVersion: "3.5.0"}
	for _, tt := range []struct {
		name, here string
		voters     [2]etcdclient.Status
		unfit      string
	}{
		{"a member has just joined", "3.7.3", [2]etcdclient.Status{joined, settled}, ""},
		{"a member has just joined, and this etcd is older", "3.6.1", [2]etcdclient.Status{joined, settled}, "etcd-too-old"},
		{"the old minor in the middle of an upgrade", "3.4.30", [2]etcdclient.Status{{Version: "3.5.9"}, {Version: "3.4.30"}}, ""},
		{"the old minor after it", "3.4.30", [2]etcdclient.Status{{Version: "3.5.9"}, {Version: "3.5.9"}}, "etcd-too-old"},
		{"in the middle of an upgrade", "3.6.1", [2]etcdclient.Status{{Version: "3.5.9"}, {Version: "3.4.30"}}, "etcd-too-new"},
	} {
		for first := range tt.voters {
			a, f, _ := consulting(t)
			a.EtcdVersion = tt.here
			for i, id := range []types.ID{1, 2} {
				v := tt.voters[(first+i)%2]
				f.Set(id, func(s *etcdclient.Status) { s.Version, s.StorageVersion = v.Version, v.StorageVersion })
			}
			if says := a.mustConsult(t); says.Unfit != (tt.unfit != "") || a.cluster.unfit != tt.unfit {
				t.Errorf("%s, voter %d first: %t, %q", tt.name, first, says.Unfit, a.cluster.why)
			}
		}
	}
}

// TestQuota: a new member whose quota is smaller than the database would make the cluster read-only.
func TestQuota(t *testing.T) {
	for _, tt := range []struct {
		quota  string
		size   int64
		exec   bool
		status exit.Status
		warns  int
	}{
		{"", 1 << 30, false, 0, 0},
		{"", 3 << 30, false, 0, 1},
		{"", 3 << 30, true, exit.Config, 0},
		{"1000", 999, false, 0, 0},
		{"1000", 1000, false, exit.Config, 0},
		{"8589934592", 3 << 30, true, 0, 0},
		{"-1", 3 << 40, true, 0, 0},
	} {
		a, f, _ := consulting(t)
		a.onDisk(t)
		a.mustConsult(t)
		etcd, err := etcdconf.Load("", []etcdconf.Flag{etcdFlag("data-dir", a.Etcd.DataDir), etcdFlag("quota-backend-bytes", tt.quota)}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if a.Etcd = etcd; tt.exec {
			a.Handoff.Check = func(etcdconf.Handoff) error { return nil }
		}
		for _, id := range []types.ID{1, 2} {
			f.Set(id, func(s *etcdclient.Status) { s.DBSize = tt.size })
		}
		a.warnings = nil
		if says := a.mustConsult(t); says.Full != (tt.status == exit.Config) || len(a.warnings) != tt.warns {
			t.Errorf("%+v: %q, %q", tt, a.cluster.why, a.warnings)
		}
	}
}

// TestLeaderCalls: only the leader sends a new member its data, so it must reach this node, too.
func TestLeaderCalls(t *testing.T) {
	a, f, url := consulting(t)
	a.disk, a.state.MemberID, a.state.ClusterID = decision.DiskJoining, clustertest.LearnerID, f.Listed.ClusterID
	a.state.Record = &seed.Record{Kind: seed.RecordJoin}
	f.Listed.Members[2].IsLearner, f.Listed.Members[2].Name, f.Listed.Members[2].ClientURLs = true, "", nil
	f.Listed.Members = append(f.Listed.Members, etcdclient.Member{ID: 3, Name: "d", PeerURLs: []string{"http://d:2380"}, ClientURLs: []string{"http://d:2379"}})
	calls(t, url, "2", clustertest.LearnerID, "http://b:2380")
	calls(t, url, "3", clustertest.LearnerID, "http://d:2380")
	if says := a.mustConsult(t); says.Proved {
		t.Errorf("the leader has not called: %+v", says)
	}
	calls(t, url, "1", clustertest.LearnerID, "http://a:2380")
	if says := a.mustConsult(t); !says.Proved {
		t.Errorf("the leader has called: %+v", says)
	}
}
