package diagnosis

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/clustertest"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/join"
	"github.com/etcdinit/etcdinit/internal/peertls"
	"github.com/etcdinit/etcdinit/internal/repair"
	"github.com/etcdinit/etcdinit/seed"
)

// newFacts are the facts of a run of one of some members, which has seen nothing yet.
func newFacts(t *testing.T, self string, names ...string) *Facts {
	t.Helper()
	spec := seed.Spec{DataDir: "/data", Token: "t", Self: self}
	for _, name := range names {
		host := "http://" + name + ".example.org"
		spec.Members = append(spec.Members, seed.Member{Name: name, PeerURLs: []string{host + ":2380"}, ClientURLs: []string{host + ":2379"}})
	}
	plan, err := seed.New(spec)
	if err != nil {
		t.Fatal(err)
	}
	etcd := &etcdconf.Config{DataDir: spec.DataDir, InitialClusterToken: "t"}
	return &Facts{
		Etcd: etcd, Source: "srv://example.org", Commands: repair.Commands{Etcd: etcd},
		Plan: plan, State: &seed.State{Kind: seed.Empty, DataDir: spec.DataDir}, View: barrier.View{Plan: barrierPlan(plan)},
	}
}

func barrierPlan(plan *seed.Plan) barrier.Plan {
	p := barrier.Plan{Digest: plan.Digest(), Self: plan.MemberID.String()}
	for _, m := range plan.Members {
		p.Members = append(p.Members, barrier.Member{ID: m.ID.String(), Name: m.Name, PeerURLs: m.PeerURLs})
	}
	return p
}

// input is what the decision table would get with these facts.
func (f *Facts) input(expired bool) decision.Input {
	return decision.Input{Disk: f.Disk, Members: len(f.Plan.Members), Policy: decision.Policy{Without: f.Without}, Asked: true, View: f.View, Expired: expired}
}

func someDisk(digit string) seed.DiskID { return seed.DiskID(strings.Repeat(digit, 32)) }

// seesAs lets the agent see its peers, by name, and itself, in one round.
func (f *Facts) seesAs(start barrier.Start, peers map[string]barrier.ProbeResult) {
	plan := barrierPlan(f.Plan)
	var r barrier.Round
	for _, member := range plan.Members {
		s := peers[member.Name]
		s.Peer, s.URL = member.ID, member.PeerURLs[0]
		if s.Answer.State != "" {
			s.Answer.Digest, s.Answer.MemberID, s.Answer.Nonce = plan.Digest, member.ID, "of "+member.Name
		}
		if member.ID == plan.Self {
			if s.Kind == barrier.NoAnswer {
				s.Kind, s.Answer = barrier.Agent, barrier.Answer{MemberID: plan.Self, Nonce: "mine"}
			}
			r.Self = s
			continue
		}
		r.Peers = append(r.Peers, s)
	}
	start.Nonce, start.Plan = "mine", plan
	f.View = barrier.NewMachine(start).Observe(r, 0).View()
}

func (f *Facts) sees(peers map[string]barrier.ProbeResult) {
	f.seesAs(barrier.Start{State: barrier.Waiting, Without: f.Without}, peers)
}

// TestHints: a wait with a usual cause has a hint, in the progress line and in the refusal,
// and no other wait has.
func TestHints(t *testing.T) {
	const (
		ordered = "only pods after this one do not answer: the StatefulSet needs podManagementPolicy: Parallel, because OrderedReady starts them only when this one is ready"
		sidecar = "connections are cut: the sidecar of a service mesh does not run yet during init containers, so exclude the peer port from the mesh, or run init as a sidecar after it"
	)
	silent := func(detail string) barrier.ProbeResult { return barrier.ProbeResult{Detail: detail} }
	refused := silent(syscall.ECONNREFUSED.Error())
	reset := barrier.ProbeResult{Detail: syscall.ECONNRESET.Error(), Cause: barrier.CauseConnectionCut}
	closed := barrier.ProbeResult{Detail: "it closed the connection", Cause: barrier.CauseConnectionCut}
	waiting := barrier.ProbeResult{Kind: barrier.Agent, Answer: barrier.Answer{State: barrier.Waiting}}
	pods := []string{"etcd-0", "etcd-1", "etcd-2"}
	tests := []struct {
		name  string
		self  string
		names []string
		peers map[string]barrier.ProbeResult
		want  string // "": no hint
	}{
		{"the first pod, and no other", "etcd-0", pods, map[string]barrier.ProbeResult{"etcd-1": refused, "etcd-2": refused}, ordered},
		{"the second pod, the first waits", "etcd-1", pods, map[string]barrier.ProbeResult{"etcd-0": waiting, "etcd-2": refused}, ordered},
		{"by number, not by letter", "etcd-9", []string{"etcd-8", "etcd-9", "etcd-10"}, map[string]barrier.ProbeResult{"etcd-8": waiting, "etcd-10": refused}, ordered},
		{"pods before this one are silent", "etcd-2", pods, map[string]barrier.ProbeResult{"etcd-0": refused, "etcd-1": refused}, ""},
		{"pods on both sides are silent", "etcd-1", pods, map[string]barrier.ProbeResult{"etcd-0": refused, "etcd-2": refused}, ""},
		{"a later pod answers, and not with this plan", "etcd-0", pods, map[string]barrier.ProbeResult{"etcd-1": {Kind: barrier.Garbage, Detail: "HTTP 404"}, "etcd-2": refused}, ""},
		{"a later pod has a bad certificate", "etcd-0", pods, map[string]barrier.ProbeResult{"etcd-1": {Trust: barrier.BadCert, Detail: "it is for etcd-9"}, "etcd-2": refused}, ""},
		{"names without numbers", "a", []string{"a", "b", "c"}, map[string]barrier.ProbeResult{"b": refused, "c": refused}, ""},
		{"this name has no number", "etcd-x", []string{"etcd-x", "etcd-1", "etcd-2"}, map[string]barrier.ProbeResult{"etcd-1": refused, "etcd-2": refused}, ""},
		{"a name that ends in a dash", "etcd-", []string{"etcd-", "etcd-1"}, map[string]barrier.ProbeResult{"etcd-1": refused}, ""},
		{"connections are closed", "b", []string{"a", "b", "c"}, map[string]barrier.ProbeResult{"a": refused, "c": closed}, sidecar},
		{"connections are reset", "b", []string{"a", "b", "c"}, map[string]barrier.ProbeResult{"a": reset, "c": refused}, sidecar},
		{"all of them, in pods", "etcd-2", pods, map[string]barrier.ProbeResult{"etcd-0": reset, "etcd-1": reset}, sidecar},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f := newFacts(t, tt.self, tt.names...)
			f.sees(tt.peers)
			if text := f.hint(decision.Decide(f.input(false)).Peers); text != "" {
				t.Errorf("a hint about pods outside of a pod: %s", text)
			}
			f.Pod = true
			out := decision.Decide(f.input(false))
			if out.Step != decision.StepWait {
				t.Fatalf("decided %q, not a wait", out.Rule)
			}
			err := f.Refusal(decision.Decide(f.input(true)))
			clustertest.WantRefusal(t, err, exit.Disagree, "peers-disagree")
			for where, text := range map[string]string{"the progress line": f.Why(out), "the refusal": err.Error()} {
				for _, hint := range []string{ordered, sidecar} {
					if got, want := strings.Contains(text, hint), hint == tt.want; got != want {
						t.Errorf("%s: hint %.30q... is there: %t, want %t, in %s", where, hint, got, want, text)
					}
				}
				for name := range tt.peers {
					if p := tt.peers[name]; p.Kind == barrier.NoAnswer && p.Trust == barrier.Trusted && !strings.Contains(text, name+" is silent") {
						t.Errorf("%s does not say that %s is silent: %s", where, name, text)
					}
				}
			}
		})
	}
}

// TestPlace: the last line of a wait has this node, its directory and the source.
func TestPlace(t *testing.T) {
	f := newFacts(t, "a", "a", "b")
	f.sees(nil)
	f.Discovered = true
	for source, want := range map[string]string{
		"srv://example.org":                        "srv://example.org",
		"exec:consul?token=secret":                 "exec:consul",
		"https://me:secret@example.org/list?key=s": "https://me:xxxxx@example.org/list",
		"static:?peer=a=http://192.0.2.1:2380":     "static:",
	} {
		f.Source = source
		last := f.Refusal(decision.Decide(f.input(true))).Error()
		if tail := "this node is a (http://a.example.org:2380), its data-dir " + f.Etcd.DataDir + ", the members come from " + want; !strings.HasSuffix(last, tail) {
			t.Errorf("%s: %s", source, last)
		}
	}
}

// TestUncalled: if no peer calls this node, although others answer it, that is reported.
func TestUncalled(t *testing.T) {
	waiting := barrier.ProbeResult{Kind: barrier.Agent, Answer: barrier.Answer{State: barrier.Waiting}}
	etcd := barrier.ProbeResult{Kind: barrier.Etcd, ClusterID: "c9"}
	for _, tt := range []struct {
		name  string
		peers map[string]barrier.ProbeResult
		heard string
		met   time.Duration
		dry   bool
		want  string
	}{
		{"both answer", map[string]barrier.ProbeResult{"b": waiting, "c": waiting}, "", time.Minute, false, "can be reached from here: check that no firewall on this host drops port 2380, and that http://a.example.org:2380 leads"},
		{"one answers", map[string]barrier.ProbeResult{"b": waiting}, "", time.Minute, false, "can be reached"},
		{"too early", map[string]barrier.ProbeResult{"b": waiting}, "", time.Second, false, ""},
		{"one has called", map[string]barrier.ProbeResult{"b": waiting, "c": waiting}, "c", time.Minute, false, ""},
		{"nobody answers", nil, "", time.Minute, false, ""},
		{"an etcd does not call", map[string]barrier.ProbeResult{"b": waiting, "c": etcd}, "", time.Minute, false, ""},
		{"this run answers nobody", map[string]barrier.ProbeResult{"b": waiting}, "", time.Minute, true, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newFacts(t, "a", "a", "b", "c")
			f.sees(tt.peers)
			f.BarrierAge, f.Dry = tt.met, tt.dry
			for i := range f.View.Peers {
				f.View.Peers[i].Contacted = f.View.Peers[i].Member.Name == tt.heard
			}
			if got := f.hint(nil); (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
				t.Errorf("%q, want %q", got, tt.want)
			}
		})
	}
}

// TestDistrust: a peer that fails because of TLS does not count as one without an answer, and
// the reason is in the last line and in the progress line.
func TestDistrust(t *testing.T) {
	tests := []struct {
		name    string
		seen    barrier.ProbeResult
		refused string
		short   string
		want    []string
	}{
		{
			"a bad certificate",
			barrier.ProbeResult{Trust: barrier.BadCert, Detail: "it is for c", Certs: []string{"it is for c"}},
			"", "b (bad certificate)",
			[]string{"b has a certificate that etcd refuses (http://b.example.org:2380: it is for c)"},
		},
		{
			"it refuses mine",
			barrier.ProbeResult{Trust: barrier.RefusesMine, Detail: "a is for d" + peertls.ComesFrom + "192.0.2.1", Cause: barrier.CauseSourceAddress},
			"", "b (refuses this node's certificate)",
			[]string{"b refuses this node's certificate, as etcd there would (http://b.example.org:2380: a is for d, and the call comes from 192.0.2.1)", "set peer-skip-client-san-verification"},
		},
		{
			"no TLS in common",
			barrier.ProbeResult{Trust: barrier.NoCommonTLS, Detail: "it broke off TLS: protocol version not supported"},
			"", "b (no TLS in common)",
			[]string{"b and this node cannot agree on TLS (", "protocol version not supported", "tls-min-version"},
		},
		{
			"its calls are refused",
			barrier.ProbeResult{Kind: barrier.Agent, Answer: barrier.Answer{State: barrier.Waiting}},
			"it is revoked", "",
			[]string{"its calls get no answer here, as etcd would refuse them: it is revoked"},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			f := newFacts(t, "a", "a", "b", "c")
			f.sees(map[string]barrier.ProbeResult{"b": tt.seen, "c": {Kind: barrier.Garbage}})
			b := slices.IndexFunc(f.View.Peers, func(p barrier.PeerView) bool { return p.Member.Name == "b" })
			f.View.Peers[b].Refused = tt.refused
			out := decision.Decide(f.input(false))
			if short := f.awaited(out); !strings.Contains(short, tt.short) {
				t.Errorf("%q, want %q", short, tt.short)
			}
			last := f.Refusal(decision.Decide(f.input(true))).Error()
			if strings.Contains(last, "silent") {
				t.Errorf("called silent: %s", last)
			}
			for _, w := range tt.want {
				if !strings.Contains(last, w) {
					t.Errorf("no %q in %s", w, last)
				}
			}
		})
	}
}

// TestWithoutRefusal: the errors for an unknown name and for too many names.
func TestWithoutRefusal(t *testing.T) {
	abc := []string{"a", "b", "c"}
	for _, tt := range []struct {
		members []string
		left    []string
		want    []string
	}{
		{[]string{"b", "x"}, []string{"d"}, []string{"--without d: it is not among the other members, which are x"}},
		{abc, []string{"d"}, []string{"--without d: it is not among the other members, which are "}},
		{abc, []string{"b"}, []string{"--without b: it is not among the other members, which are "}},
		{abc, []string{"a", "c"}, []string{"--without a --without c: it may name at most 1 of the other members of ", ", which is a minority of 3"}},
		{abc, []string{"a", "d"}, []string{"--without d: it is not among the other members, which are "}},
	} {
		f := newFacts(t, "b", tt.members...)
		f.Without = tt.left
		f.sees(nil)
		clustertest.WantRefusal(t, f.Refusal(decision.Decide(f.input(false))), exit.Config, "without", tt.want...)
	}
	f := newFacts(t, "b", "b")
	f.Without = []string{"d"}
	if got, want := f.badWithoutWords(), "--without d: b is the only member"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestEveryRefusalHasWords: each rule that can end a run has its own reason and message.
func TestEveryRefusalHasWords(t *testing.T) {
	reasons := make(map[decision.Rule]string)
	for _, r := range decision.NewTable() {
		if r.Status == exit.Done {
			continue
		}
		f := newFacts(t, "a", "a", "b", "c")
		id := func(i int) string { return f.Plan.Members[i].ID.String() }
		self := &seed.Member{ID: f.Plan.MemberID, Name: "a", PeerURLs: f.Plan.Self.PeerURLs}
		disk, other := someDisk("a"), someDisk("b")
		disks := seed.Roster{{Member: id(0), Disk: disk}, {Member: id(1), Disk: disk}, {Member: id(2), Disk: other}}
		f.State.Self, f.State.MemberID, f.State.ClusterID, f.State.DiskID = self, f.Plan.MemberID, 7, disk
		f.State.Record = &seed.Record{Token: "stored", Roster: disks}
		special := map[decision.Rule]func(*seed.State){
			decision.RuleRecovering:  func(s *seed.State) { s.Rebirth = "data/.etcdinit-rebirth" },
			decision.RuleDamaged:     func(s *seed.State) { s.Kind, s.Reason = seed.Broken, "torn" },
			decision.RuleUnnamed:     func(s *seed.State) { s.Kind, s.Self = seed.Valid, nil },
			decision.RuleRemovedDisk: func(s *seed.State) { s.Kind, s.Removed = seed.Valid, []types.ID{s.MemberID} },
		}
		if set := special[r.Rule]; set != nil {
			set(f.State)
		}
		f.Mismatch = &exit.Error{Reason: "foreign-data", Msg: "another member's"}
		f.Without = []string{"x"}
		f.sees(map[string]barrier.ProbeResult{"b": {Kind: barrier.Etcd, ClusterID: "c9", Members: []barrier.Member{{ID: "b", Name: "b"}}}})
		f.View.Roster = disks
		f.Join.Cause = join.Cause{Kind: join.RequestFailed, Err: errors.New("it does not answer")}
		f.View.SelfLast = barrier.ProbeResult{Addr: "192.0.2.9:2380", Answer: barrier.Answer{State: barrier.Waiting}}
		if r.Rule == decision.RuleDuplicate {
			f.View.Self = barrier.Duplicate
		}
		out := decision.Outcome{Step: decision.StepRefuse, Rule: r.Rule, Status: r.Status, Peers: f.View.Peers[:1]}
		e := f.Refusal(out)
		switch {
		case e == nil || e.Reason == "" || e.Msg == "" || e.Reason == "bug" || strings.Contains(e.Msg, "no words"):
			t.Errorf("%s: %+v", r.Rule, e)
		case e.Status != r.Status:
			t.Errorf("%s: status %d, want %d", r.Rule, e.Status, r.Status)
		case strings.ContainsAny(e.Msg, "\n\t") || strings.Contains(e.Msg, "%!") || strings.HasSuffix(e.Msg, "; ") || strings.Contains(e.Msg, ": ;"):
			t.Errorf("%s: %q", r.Rule, e.Msg)
		}
		if e != nil {
			reasons[r.Rule] = e.Reason
		}
	}
	if len(reasons) < 15 {
		t.Errorf("only %d rules refuse: %v", len(reasons), reasons)
	}
	f := newFacts(t, "a", "a")
	if e := exit.Refusal(f.Refusal(decision.Outcome{Rule: decision.RuleKeep, Status: exit.Bug})); e == nil || e.Reason != "bug" {
		t.Errorf("a rule that does not refuse: %+v", e)
	}
}

// TestWordsOfPeers: the message for each standing of a peer.
func TestWordsOfPeers(t *testing.T) {
	agentIs := func(state barrier.State, change ...func(*barrier.Answer)) barrier.ProbeResult {
		s := barrier.ProbeResult{Kind: barrier.Agent, Addr: "192.0.2.9:1", Answer: barrier.Answer{State: state}}
		for _, c := range change {
			c(&s.Answer)
		}
		return s
	}
	mine := someDisk("a")
	for _, tt := range []struct {
		name string
		disk decision.Disk
		see  func(*Facts) barrier.ProbeResult
		want []string
	}{
		{"silent", decision.DiskEmpty, func(*Facts) barrier.ProbeResult { return barrier.ProbeResult{Detail: "no route"} }, []string{"b is silent (http://b.example.org:2380: no route)"}},
		{"garbage", decision.DiskEmpty, func(*Facts) barrier.ProbeResult {
			return barrier.ProbeResult{Kind: barrier.Garbage, Detail: "HTTP 418"}
		}, []string{"b cannot be understood (http://b.example.org:2380: HTTP 418)"}},
		{"waiting", decision.DiskPrepared, func(*Facts) barrier.ProbeResult { return agentIs(barrier.Waiting) }, []string{"b has not committed yet (it is there, at http://b.example.org:2380)"}},
		{"prepared, sees not all", decision.DiskPrepared, func(*Facts) barrier.ProbeResult {
			return agentIs(barrier.Prepared, func(f *barrier.Answer) { f.Disk = someDisk("b") })
		}, []string{"b has not committed yet (it does not see all members"}},
		{"bound without me", decision.DiskPrepared, func(f *Facts) barrier.ProbeResult {
			return agentIs(barrier.Committed, func(x *barrier.Answer) {
				x.Disk = someDisk("b")
				x.Roster = f.seats(map[string]seed.DiskID{"b": "b"})
			})
		}, []string{"b is bound to a roster that leaves out a (its --without)"}},
		{"bound with another disk of mine", decision.DiskPrepared, func(f *Facts) barrier.ProbeResult {
			return agentIs(barrier.Committed, func(x *barrier.Answer) {
				x.Disk = someDisk("b")
				x.Roster = f.seats(map[string]seed.DiskID{"a": "f", "b": "b"})
			})
		}, []string{"b is bound to a roster with another disk for a (" + string(someDisk("f")), "this node's is " + string(mine), "lost or moved after b (http://b.example.org:2380)"}},
		{"an etcd", decision.DiskPrepared, func(*Facts) barrier.ProbeResult { return barrier.ProbeResult{Kind: barrier.Etcd, ClusterID: "c9"} }, []string{"an etcd of another cluster (ID c9) answers for b at http://b.example.org:2380"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newFacts(t, "a", "a", "b")
			f.Disk = tt.disk
			start := barrier.Start{State: barrier.Waiting}
			if tt.disk == decision.DiskPrepared {
				start = barrier.Start{State: barrier.Prepared, Disk: mine}
			}
			f.seesAs(start, map[string]barrier.ProbeResult{"b": tt.see(f)})
			got := f.PeerMessage(&f.View.Peers[0])
			for _, w := range tt.want {
				if !strings.Contains(got, w) {
					t.Errorf("no %q in %s", w, got)
				}
			}
		})
	}
	t.Run("astray", func(t *testing.T) {
		f := newFacts(t, "a", "a", "b", "c")
		f.sees(nil)
		i := slices.IndexFunc(f.View.Peers, func(p barrier.PeerView) bool { return p.Member.Name == "b" })
		p := f.View.Peers[i]
		p.Status, p.Last = barrier.WrongMember, barrier.ProbeResult{Kind: barrier.Agent, Addr: "192.0.2.9:1", URL: "http://b.example.org:2380"}
		for _, m := range f.Plan.Members {
			if m.Name == "c" {
				p.Last.Answer.MemberID = m.ID.String()
			}
		}
		if got := f.PeerMessage(&p); !strings.Contains(got, "the URL of b, leads to the agent of member c (at 192.0.2.9:1)") {
			t.Error(got)
		}
		p.Status, p.OneWay = barrier.Unreachable, true
		if got := f.PeerMessage(&p); !strings.Contains(got, "but it calls this node") {
			t.Error(got)
		}
	})
}

// seats is a roster of some members' disks, each named by one digit.
func (f *Facts) seats(disks map[string]seed.DiskID) (r seed.Roster) {
	for _, m := range f.Plan.Members {
		if d := disks[m.Name]; d != "" {
			r = append(r, seed.Seat{Member: m.ID.String(), Disk: someDisk(string(d))})
		}
	}
	return r
}

// TestOwnWords: the messages about this member's own URL.
func TestOwnWords(t *testing.T) {
	for _, tt := range []struct {
		name string
		see  barrier.ProbeResult
		now  barrier.PeerStatus
		want string // "": nothing
	}{
		{"mine", barrier.ProbeResult{}, barrier.ThisRun, ""},
		{"silent", barrier.ProbeResult{Detail: "connection refused"}, barrier.Unreachable, "does not lead to it: connection refused"},
		{"double", barrier.ProbeResult{Addr: "192.0.2.9:1", Answer: barrier.Answer{State: barrier.Prepared, Disk: someDisk("b")}}, barrier.Duplicate, "two agents have the identity of a"},
		{"astray", barrier.ProbeResult{Addr: "192.0.2.9:1", Answer: barrier.Answer{MemberID: "beef"}}, barrier.WrongMember, "leads to the agent of member beef (at 192.0.2.9:1)"},
		{"an etcd", barrier.ProbeResult{ClusterID: "c9"}, barrier.OtherCluster, "an etcd of cluster c9 answers at this member's own peer URL"},
		{"another plan", barrier.ProbeResult{Addr: "192.0.2.9:1"}, barrier.OtherPlan, "an agent with another plan (at 192.0.2.9:1) answers"},
	} {
		f := newFacts(t, "a", "a", "b")
		f.Addr = netip.MustParseAddr("192.0.2.1")
		f.sees(nil)
		f.View.Self, f.View.SelfLast = tt.now, tt.see
		got := f.ownWords()
		if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
	f := newFacts(t, "a", "a", "b")
	f.sees(nil)
	f.View.Self, f.View.Peers[0].Committed = barrier.Unreachable, true
	if got := f.ownWords(); got != "" {
		t.Errorf("a peer is bound with this disk, so its URL leads here for that peer: %s", got)
	}
	f.View.Peers[0].Committed, f.View.Disk = false, someDisk("a")
	f.View.Peers[0].Last.Answer.Proposal = []barrier.ProposalEntry{{Seat: seed.Seat{Disk: someDisk("a")}}}
	if got := f.ownWords(); got != "" {
		t.Errorf("a peer proposes this disk, so its URL leads here for that peer: %s", got)
	}
	f.View.Peers[0].Last.Answer.Proposal = nil
	f.Dry, f.View.Self, f.View.SelfLast.Answer.Disk = true, barrier.Duplicate, someDisk("a")
	if got := f.ownWords(); got != "" {
		t.Errorf("beside a command that only looks, this node's own init is called a second one: %s", got)
	}
}

func TestPlanDiff(t *testing.T) {
	f := newFacts(t, "a", "a", "b")
	same := barrierPlan(f.Plan).Members
	if got, want := f.planDiff(same), "the same members with other roles (learners)"; got != want {
		t.Errorf("got %s", got)
	}
	ids := slices.Clone(same)
	ids[0].ID = "beef"
	if got, want := f.planDiff(ids), "the same members with another initial-cluster-token (here it is "+f.Etcd.Token()+")"; got != want {
		t.Errorf("got %s", got)
	}
	other := slices.Clone(same)
	i := slices.IndexFunc(other, func(m barrier.Member) bool { return m.Name == "b" })
	other[i].Name, other[i].PeerURLs = "c", []string{"http://c.example.org:2380"}
	if got, want := f.planDiff(other), "-b=http://b.example.org:2380 +c=http://c.example.org:2380 (- here, + there)"; got != want {
		t.Errorf("got %s", got)
	}
}

// TestStartable: a complete directory from which etcd starts.
func TestStartable(t *testing.T) {
	self := &seed.Member{ID: 1, Name: "etcd-0"}
	tests := []struct {
		name   string
		in     seed.State
		reason string // "" is startable
		want   string
	}{
		{"empty", seed.State{Kind: seed.Empty}, "", ""},
		{"ours", seed.State{Kind: seed.Valid, MemberID: 1, Self: self}, "", ""},
		{"another member was removed", seed.State{Kind: seed.Valid, MemberID: 1, Self: self, Removed: []types.ID{2}}, "", ""},
		{"removed", seed.State{Kind: seed.Valid, DataDir: "/d", MemberID: 1, ClusterID: 2, Removed: []types.ID{1}}, "removed", "/d holds member 1, which was removed from cluster 2"},
		{"a joiner that has not caught up", seed.State{Kind: seed.Valid, DataDir: "/d", MemberID: 1, ClusterID: 2}, "unnamed", "not yet the member itself"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			err := Startable(&tt.in)
			if tt.reason == "" {
				if err != nil || Sound(&tt.in) != nil {
					t.Fatal(err)
				}
				return
			}
			clustertest.WantRefusal(t, err, exit.Foreign, tt.reason, tt.want)
		})
	}
	torn := &seed.State{Kind: seed.Broken, Reason: "torn", LogLost: true}
	for _, err := range []error{Startable(torn), Sound(torn)} {
		clustertest.WantRefusal(t, err, exit.Damaged, "damaged", "torn", "remove and re-add this member")
	}
	if err := Sound(&seed.State{Kind: seed.Broken, Reason: "proxy"}); strings.Contains(err.Error(), "remove and re-add") {
		t.Errorf("nothing that was voted is lost: %v", err)
	}
	clustertest.WantRefusal(t, Sound(&seed.State{Kind: seed.Broken, Reason: "torn", Misplaced: true}), exit.Damaged, "misplaced", "check that the volume is mounted")
}

// TestCommands: each command has the values that this node knows, and works as printed.
func TestCommands(t *testing.T) {
	f := newFacts(t, "a", "a", "b", "c")
	f.Etcd.ListenPeerURLs, f.Etcd.ListenClientURLs = []string{"http://0.0.0.0:2380"}, []string{"http://0.0.0.0:2379"}
	f.Etcd.WALDir, f.Commands.Rerun = "/wal", []string{"systemctl restart etcd.service"}
	etcd := barrier.ProbeResult{Kind: barrier.Etcd, ClusterID: "c9", Members: []barrier.Member{
		{ID: "b", Name: "b", PeerURLs: []string{"http://b.example.org:2380"}, ClientURLs: []string{"http://b.example.org:2379"}},
		{ID: "5", Name: "a", PeerURLs: f.Plan.Self.PeerURLs, ClientURLs: []string{"http://a.example.org:2379"}},
		{ID: "c", Name: "", PeerURLs: []string{"http://c.example.org:2380"}},
	}}
	f.sees(map[string]barrier.ProbeResult{"b": etcd})
	i := slices.IndexFunc(f.View.Peers, func(p barrier.PeerView) bool { return p.Member.Name == "b" })
	peers := f.View.Peers[i : i+1]
	got := f.replacement(peers)
	const with = "(export ETCDCTL_ENDPOINTS=http://b.example.org:2379; "
	if len(got) != 4 || got[0] != with+`until L=$(etcdctl member list) && ! echo "$L" | grep ^5; do etcdctl member remove 5 || sleep 2; done)` ||
		got[1] != with+"until etcdctl member list | grep -Fw http://a.example.org:2380; do etcdctl member add a --learner --peer-urls=http://a.example.org:2380 || sleep 2; done)" ||
		got[2] != "systemctl restart etcd.service" || got[3] != "etcdinit promote --wait --data-dir "+f.Etcd.DataDir+" --wal-dir /wal" {
		t.Errorf("commands:\n%s", strings.Join(got, "\n"))
	}
	if strings.Contains(strings.Join(got, " "), "cert") {
		t.Errorf("certificates without TLS:\n%s", strings.Join(got, "\n"))
	}
	f.Commands.Access = etcdclient.Access{CertFile: "/c.pem", KeyFile: "/c.key", CAFile: "/my ca.pem", User: "root", Password: "secret"}
	f.Etcd.PeerTLS = etcdconf.TLS{CertFile: "/p.pem", KeyFile: "/p.key"}
	got = f.addition(peers)
	if len(got) != 3 || !strings.Contains(got[0], "ETCDCTL_ENDPOINTS=http://b.example.org:2379 ETCDCTL_CACERT='/my ca.pem' ETCDCTL_CERT=/c.pem ETCDCTL_KEY=/c.key ETCDCTL_USER=root; until etcdctl member list ") || strings.Contains(got[0], "secret") {
		t.Errorf("commands:\n%s", strings.Join(got, "\n"))
	}
	f.Commands.Rerun, peers[0].Last.Version = []string{"etcdinit init --size 3"}, "3.4.23"
	if got = f.addition(peers); got[1] != `ETCDINIT_ETCD_VERSION="$(etcd --version | sed -n 's/^etcd Version: //p')" etcdinit init --size 3` {
		t.Errorf("commands beside etcd 3.4:\n%s", strings.Join(got, "\n"))
	}
	f.Commands.Rerun = nil
	if got = f.addition(peers); len(got) != 2 || !strings.Contains(got[1], " member promote $(") {
		t.Errorf("commands in a container:\n%s", strings.Join(got, "\n"))
	}
	f.Etcd.File = "/etc/etcd.yaml"
	f.Commands.Rerun = []string{"systemctl restart etcd.service"}
	if got = f.addition(peers); got[len(got)-1] != "etcdinit promote --wait --config-file /etc/etcd.yaml" {
		t.Errorf("commands with a configuration file:\n%s", strings.Join(got, "\n"))
	}
	// An etcd that has not published itself has no endpoint: this node's own ports are used, but
	// not its own host.
	peers[0].Last.Members = nil
	f.Etcd.AdvertiseClients = []string{"http://a.example.org:2379"}
	if got := f.etcdctl(peers); !strings.HasPrefix(got, "ETCDCTL_ENDPOINTS=http://b.example.org:2379 ") {
		t.Errorf("got %s", got)
	}
	peers[0].Last.URL = ""
	if got := peers[0].Host(); got != "b.example.org" {
		t.Errorf("host %s", got)
	}
}

// TestRefusalURLOrder: a running cluster may list this member's URLs in another order than discovery.
func TestRefusalURLOrder(t *testing.T) {
	t.Parallel()
	f := newFacts(t, "a", "a", "b", "c")
	spec := seed.Spec{DataDir: f.Etcd.DataDir, Token: "t", Self: "a", Members: []seed.Member{
		{Name: "a", PeerURLs: []string{"http://10.0.0.1:2380", "http://10.1.0.1:2380"}},
		{Name: "b", PeerURLs: []string{"http://b:2380"}},
		{Name: "c", PeerURLs: []string{"http://c:2380"}},
	}}
	var err error
	if f.Plan, err = seed.New(spec); err != nil {
		t.Fatal(err)
	}
	s := barrier.ProbeResult{Kind: barrier.Etcd, ClusterID: "77", Members: []barrier.Member{
		{ID: "abc", Name: "a", PeerURLs: []string{"http://10.1.0.1:2380", "http://10.0.0.1:2380"}, ClientURLs: []string{"http://10.0.0.1:2379"}, Started: true},
		{ID: "b", Name: "b", PeerURLs: []string{"http://b:2380"}, ClientURLs: []string{"http://b:2379"}, Started: true},
		{ID: "c", Name: "c", PeerURLs: []string{"http://c:2380"}, ClientURLs: []string{"http://c:2379"}, Started: true},
	}}
	f.sees(map[string]barrier.ProbeResult{"b": s, "c": s})
	e := f.Refusal(decision.Decide(f.input(false)))
	if commands := strings.Join(e.Commands, "\n"); strings.Contains(e.Msg, "does not list") || !strings.Contains(commands, "member remove abc") || strings.Contains(commands, "http://10.0.0.1:2379") {
		t.Errorf("%s\n%s", e.Msg, commands)
	}
}
