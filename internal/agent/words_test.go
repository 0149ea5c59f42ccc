package agent

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/peerset"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/seed"
)

// wordsAgent is a run of one of some members, which has seen nothing yet.
func wordsAgent(t *testing.T, self string, names ...string) *agent {
	t.Helper()
	spec := seed.Spec{DataDir: filepath.Join(t.TempDir(), "data"), Token: "t", Self: self}
	for _, name := range names {
		spec.Members = append(spec.Members, seed.Member{Name: name, PeerURLs: []string{"http://" + name + ".example.org:2380"}, ClientURLs: []string{clientURL(name)}})
	}
	plan, err := seed.New(spec)
	if err != nil {
		t.Fatal(err)
	}
	a := newAgent(Config{Node: Node{Etcd: &etcdconf.Config{DataDir: spec.DataDir, InitialClusterToken: "t"}, Discovery: peerset.Options{Source: "srv://example.org"}, Log: zap.NewNop()}})
	a.plan = plan
	a.state = &seed.State{Kind: seed.Empty, DataDir: spec.DataDir}
	return a
}

// seesAs lets the agent see its peers, by name, and itself, in one round.
func (a *agent) seesAs(start barrier.Start, peers map[string]barrier.Sighting) {
	plan := barrierPlan(a.plan)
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
	a.view, a.asked = barrier.NewMachine(start).Observe(r, 0).View(), true
}

func (a *agent) sees(peers map[string]barrier.Sighting) {
	a.seesAs(barrier.Start{State: barrier.Waiting, Without: a.Without}, peers)
}

// TestHints: a wait with a usual cause has a hint, in the progress line and in the refusal,
// and no other wait has.
func TestHints(t *testing.T) {
	const (
		ordered = "only pods after this one do not answer: the StatefulSet needs podManagementPolicy: Parallel, because OrderedReady starts them only when this one is ready"
		sidecar = "connections are cut: the sidecar of a service mesh does not run yet during init containers, so exclude the peer port from the mesh, or run init as a sidecar after it"
	)
	silent := func(detail string) barrier.Sighting { return barrier.Sighting{Detail: detail} }
	refused := silent(syscall.ECONNREFUSED.Error())
	reset := silent(syscall.ECONNRESET.Error())
	closed := silent("it closed the connection")
	waiting := barrier.Sighting{Kind: barrier.Agent, Answer: barrier.Answer{State: barrier.Waiting}}
	pods := []string{"etcd-0", "etcd-1", "etcd-2"}
	tests := []struct {
		name  string
		self  string
		names []string
		peers map[string]barrier.Sighting
		want  string // "": no hint
	}{
		{"the first pod, and no other", "etcd-0", pods, map[string]barrier.Sighting{"etcd-1": refused, "etcd-2": refused}, ordered},
		{"the second pod, the first waits", "etcd-1", pods, map[string]barrier.Sighting{"etcd-0": waiting, "etcd-2": refused}, ordered},
		{"by number, not by letter", "etcd-9", []string{"etcd-8", "etcd-9", "etcd-10"}, map[string]barrier.Sighting{"etcd-8": waiting, "etcd-10": refused}, ordered},
		{"pods before this one are silent", "etcd-2", pods, map[string]barrier.Sighting{"etcd-0": refused, "etcd-1": refused}, ""},
		{"pods on both sides are silent", "etcd-1", pods, map[string]barrier.Sighting{"etcd-0": refused, "etcd-2": refused}, ""},
		{"a later pod answers, and not with this plan", "etcd-0", pods, map[string]barrier.Sighting{"etcd-1": {Kind: barrier.Garbage, Detail: "HTTP 404"}, "etcd-2": refused}, ""},
		{"a later pod has a bad certificate", "etcd-0", pods, map[string]barrier.Sighting{"etcd-1": {Trust: barrier.BadCert, Detail: "it is for etcd-9"}, "etcd-2": refused}, ""},
		{"names without numbers", "a", []string{"a", "b", "c"}, map[string]barrier.Sighting{"b": refused, "c": refused}, ""},
		{"this name has no number", "etcd-x", []string{"etcd-x", "etcd-1", "etcd-2"}, map[string]barrier.Sighting{"etcd-1": refused, "etcd-2": refused}, ""},
		{"a name that ends in a dash", "etcd-", []string{"etcd-", "etcd-1"}, map[string]barrier.Sighting{"etcd-1": refused}, ""},
		{"connections are closed", "b", []string{"a", "b", "c"}, map[string]barrier.Sighting{"a": refused, "c": closed}, sidecar},
		{"connections are reset", "b", []string{"a", "b", "c"}, map[string]barrier.Sighting{"a": reset, "c": refused}, sidecar},
		{"all of them, in pods", "etcd-2", pods, map[string]barrier.Sighting{"etcd-0": reset, "etcd-1": reset}, sidecar},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			a := wordsAgent(t, tt.self, tt.names...)
			a.sees(tt.peers)
			if text := a.hint(decision.Decide(a.input(false)).Peers); text != "" {
				t.Errorf("a hint about pods outside of a pod: %s", text)
			}
			a.Discovery.Pod = true
			out := decision.Decide(a.input(false))
			if out.Step != decision.StepWait {
				t.Fatalf("decided %q, not a wait", out.Rule)
			}
			err := a.refusal(t.Context(), decision.Decide(a.input(true)))
			wantRefusal(t, err, exit.Disagree, "peers-disagree")
			for where, text := range map[string]string{"the progress line": a.why(out), "the refusal": err.Error()} {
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
	a := wordsAgent(t, "a", "a", "b")
	a.sees(nil)
	a.found = &peerset.Set{}
	for source, want := range map[string]string{
		"srv://example.org":                        "srv://example.org",
		"exec:consul?token=secret":                 "exec:consul",
		"https://me:secret@example.org/list?key=s": "https://me:xxxxx@example.org/list",
		"static:?peer=a=http://192.0.2.1:2380":     "static:",
	} {
		a.Discovery.Source = source
		last := a.refusal(t.Context(), decision.Decide(a.input(true))).Error()
		if tail := "this node is a (http://a.example.org:2380), its data-dir " + a.Etcd.DataDir + ", the members come from " + want; !strings.HasSuffix(last, tail) {
			t.Errorf("%s: %s", source, last)
		}
	}
}

// TestRows: each missing peer has a row with the time since which it is in its state.
func TestRows(t *testing.T) {
	a := wordsAgent(t, "a", "a", "b", "c")
	look := func(peers map[string]barrier.Sighting) map[string]progress.Row {
		a.sees(peers)
		rows := map[string]progress.Row{}
		for _, r := range a.rows(decision.Decide(a.input(false))) {
			rows[r.Name] = r
		}
		return rows
	}
	refused := barrier.Sighting{Detail: "connection refused"}
	first := look(map[string]barrier.Sighting{"b": refused, "c": {Trust: barrier.BadCert, Detail: "it is for d"}})
	if r := first["b"]; r.URL != "http://b.example.org:2380" || r.State != "silent" || r.Why != "connection refused" || r.Since.IsZero() {
		t.Errorf("b: %+v", r)
	}
	if r := first["c"]; r.State != "bad certificate" || r.Why != "it is for d" {
		t.Errorf("c: %+v", r)
	}
	time.Sleep(2 * time.Millisecond)
	second := look(map[string]barrier.Sighting{"b": {Detail: "no route to host"}, "c": refused})
	if !second["b"].Since.Equal(first["b"].Since) || second["b"].Why != "no route to host" {
		t.Errorf("b is silent since %v, and was since %v", second["b"].Since, first["b"].Since)
	}
	if !second["c"].Since.After(first["c"].Since) {
		t.Error("c has changed, and its time has not")
	}
}

// TestUncalled: if no peer calls this node, although others answer it, that is reported.
func TestUncalled(t *testing.T) {
	waiting := barrier.Sighting{Kind: barrier.Agent, Answer: barrier.Answer{State: barrier.Waiting}}
	etcd := barrier.Sighting{Kind: barrier.Etcd, ClusterID: "c9"}
	for _, tt := range []struct {
		name  string
		peers map[string]barrier.Sighting
		heard string
		met   time.Duration
		dry   bool
		want  string
	}{
		{"both answer", map[string]barrier.Sighting{"b": waiting, "c": waiting}, "", time.Minute, false, "can be reached from here: check that no firewall on this host drops port 2380, and that http://a.example.org:2380 leads"},
		{"one answers", map[string]barrier.Sighting{"b": waiting}, "", time.Minute, false, "can be reached"},
		{"too early", map[string]barrier.Sighting{"b": waiting}, "", time.Second, false, ""},
		{"one has called", map[string]barrier.Sighting{"b": waiting, "c": waiting}, "c", time.Minute, false, ""},
		{"nobody answers", nil, "", time.Minute, false, ""},
		{"an etcd does not call", map[string]barrier.Sighting{"b": waiting, "c": etcd}, "", time.Minute, false, ""},
		{"this run answers nobody", map[string]barrier.Sighting{"b": waiting}, "", time.Minute, true, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := wordsAgent(t, "a", "a", "b", "c")
			a.sees(tt.peers)
			a.barrierOpened, a.dry = time.Now().Add(-tt.met), tt.dry
			for i := range a.view.Peers {
				a.view.Peers[i].Heard = a.view.Peers[i].Member.Name == tt.heard
			}
			if got := a.hint(nil); (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
				t.Errorf("%q, want %q", got, tt.want)
			}
		})
	}
}

// TestRehearse: errors that are known before any peer is asked cause one warning.
func TestRehearse(t *testing.T) {
	const autoTLS = "auto-tls for peers: no certificate is checked, so every host that reaches the peer port can claim to be a peer"
	a := wordsAgent(t, "a", "a", "b", "c")
	a.Etcd.PeerTLS = etcdconf.TLS{AutoTLS: true}
	a.checkOwnCert()
	a.checkOwnCert()
	if !slices.Equal(a.warnings, []string{autoTLS}) {
		t.Errorf("warnings %q", a.warnings)
	}
	a = wordsAgent(t, "a", "a", "b", "c")
	a.Etcd.PeerTLS = etcdconf.TLS{CertFile: "/nonexistent/cert.pem", KeyFile: "/nonexistent/key.pem"}
	a.checkOwnCert()
	a.Etcd.PeerTLS.AutoTLS = true // with the files, etcd ignores it
	a.checkOwnCert()
	if len(a.warnings) != 1 || !strings.HasPrefix(a.warnings[0], "this member's own peer certificate: ") || !strings.Contains(a.warnings[0], "/nonexistent/cert.pem") {
		t.Errorf("warnings %q", a.warnings)
	}
	if err := a.openBarrier(t.Context()); exit.Of(err) != exit.Config {
		t.Errorf("without the certificate: %v", err)
	}
	if err := a.close(nil); err != nil {
		t.Error(err)
	}
}

// TestCertificates: each finding about a peer's certificate is reported once.
func TestCertificates(t *testing.T) {
	a := wordsAgent(t, "a", "a", "b")
	a.sees(map[string]barrier.Sighting{"b": {Detail: "bad", Certs: []string{"it expired at noon"}}})
	a.warnOfCertificates()
	a.warnOfCertificates()
	if want := []string{"peer b at http://b.example.org:2380: it expired at noon"}; !slices.Equal(a.warnings, want) {
		t.Errorf("warnings %q", a.warnings)
	}
}

// TestDistrust: a peer that fails because of TLS does not count as one without an answer, and
// the reason is in the last line, in the progress line and among the warnings.
func TestDistrust(t *testing.T) {
	tests := []struct {
		name    string
		seen    barrier.Sighting
		refused string
		short   string
		want    []string
		warning string
	}{
		{
			"a bad certificate",
			barrier.Sighting{Trust: barrier.BadCert, Detail: "it is for c", Certs: []string{"it is for c"}},
			"", "b (bad certificate)",
			[]string{"b has a certificate that etcd refuses (http://b.example.org:2380: it is for c)"},
			"peer b at http://b.example.org:2380: it is for c",
		},
		{
			"it refuses mine",
			barrier.Sighting{Trust: barrier.RefusesMine, Detail: "a is for d" + barrier.ComesFrom + "192.0.2.1"},
			"", "b (refuses this node's certificate)",
			[]string{"b refuses this node's certificate, as etcd there would (http://b.example.org:2380: a is for d, and the call comes from 192.0.2.1)", "set peer-skip-client-san-verification"},
			"peer b at http://b.example.org:2380 refuses this node's certificate: a is for d, and the call comes from 192.0.2.1",
		},
		{
			"no TLS in common",
			barrier.Sighting{Trust: barrier.NoCommonTLS, Detail: "it broke off TLS: protocol version not supported"},
			"", "b (no TLS in common)",
			[]string{"b and this node cannot agree on TLS (", "protocol version not supported", "tls-min-version"},
			"",
		},
		{
			"its calls are refused",
			barrier.Sighting{Kind: barrier.Agent, Answer: barrier.Answer{State: barrier.Waiting}},
			"it is revoked", "",
			[]string{"its calls get no answer here, as etcd would refuse them: it is revoked"},
			"peer b calls with a certificate that etcd refuses: it is revoked",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			a := wordsAgent(t, "a", "a", "b", "c")
			a.sees(map[string]barrier.Sighting{"b": tt.seen, "c": {Kind: barrier.Garbage}})
			b := slices.IndexFunc(a.view.Peers, func(p barrier.PeerView) bool { return p.Member.Name == "b" })
			a.view.Peers[b].Refused = tt.refused
			out := decision.Decide(a.input(false))
			if short := a.awaited(out); !strings.Contains(short, tt.short) {
				t.Errorf("%q, want %q", short, tt.short)
			}
			last := a.refusal(t.Context(), decision.Decide(a.input(true))).Error()
			if strings.Contains(last, "silent") {
				t.Errorf("called silent: %s", last)
			}
			for _, w := range tt.want {
				if !strings.Contains(last, w) {
					t.Errorf("no %q in %s", w, last)
				}
			}
			a.warnOfCertificates()
			if tt.warning != "" && !slices.Contains(a.warnings, tt.warning) {
				t.Errorf("warnings %q", a.warnings)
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
		a := wordsAgent(t, "b", tt.members...)
		a.Without = tt.left
		a.sees(nil)
		wantRefusal(t, a.refusal(t.Context(), decision.Decide(a.input(false))), exit.Config, "without", tt.want...)
	}
	a := wordsAgent(t, "b", "b")
	a.Without = []string{"d"}
	if got, want := a.badWithoutWords(), "--without d: b is the only member"; got != want {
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
		a := wordsAgent(t, "a", "a", "b", "c")
		id := func(i int) string { return a.plan.Members[i].ID.String() }
		self := &seed.Member{ID: a.plan.MemberID, Name: "a", PeerURLs: a.plan.Self.PeerURLs}
		disk, other := someDisk("a"), someDisk("b")
		disks := seed.Roster{{Member: id(0), Disk: disk}, {Member: id(1), Disk: disk}, {Member: id(2), Disk: other}}
		a.state.Self, a.state.MemberID, a.state.ClusterID, a.state.DiskID = self, a.plan.MemberID, 7, disk
		a.state.Record = &seed.Record{Token: "stored", Roster: disks}
		special := map[decision.Rule]func(*seed.State){
			decision.RuleReborn:      func(s *seed.State) { s.Rebirth = "data/.etcdinit-rebirth" },
			decision.RuleDamaged:     func(s *seed.State) { s.Kind, s.Reason = seed.Broken, "torn" },
			decision.RuleUnnamed:     func(s *seed.State) { s.Kind, s.Self = seed.Valid, nil },
			decision.RuleRemovedDisk: func(s *seed.State) { s.Kind, s.Removed = seed.Valid, []types.ID{s.MemberID} },
		}
		if set := special[r.Rule]; set != nil {
			set(a.state)
		}
		a.other = &exit.Error{Reason: "foreign-data", Msg: "another member's"}
		a.Without = []string{"x"}
		a.sees(map[string]barrier.Sighting{"b": {Kind: barrier.Etcd, ClusterID: "c9", Members: []barrier.Member{{ID: "b", Name: "b"}}}})
		a.view.Roster = disks
		a.cluster.why = "it does not answer"
		a.view.SelfLast = barrier.Sighting{Addr: "192.0.2.9:2380", Answer: barrier.Answer{State: barrier.Waiting}}
		if r.Rule == decision.RuleTwin {
			a.view.Self = barrier.Double
		}
		out := decision.Outcome{Step: decision.StepRefuse, Rule: r.Rule, Status: r.Status, Peers: a.view.Peers[:1]}
		var err error
		if r.Step == decision.StepRevoke {
			err = a.revoke(out)
		} else {
			err = a.refusal(t.Context(), out)
		}
		e := exit.Refusal(err)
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
	a := wordsAgent(t, "a", "a")
	if e := exit.Refusal(a.refusal(t.Context(), decision.Outcome{Rule: decision.RuleKeep, Status: exit.Bug})); e == nil || e.Reason != "bug" {
		t.Errorf("a rule that does not refuse: %+v", e)
	}
}

// TestWordsOfPeers: the message for each standing of a peer.
func TestWordsOfPeers(t *testing.T) {
	agentIs := func(state barrier.State, change ...func(*barrier.Answer)) barrier.Sighting {
		s := barrier.Sighting{Kind: barrier.Agent, Addr: "192.0.2.9:1", Answer: barrier.Answer{State: state}}
		for _, c := range change {
			c(&s.Answer)
		}
		return s
	}
	mine := someDisk("a")
	for _, tt := range []struct {
		name string
		disk decision.Disk
		see  func(*agent) barrier.Sighting
		want []string
	}{
		{"silent", decision.DiskEmpty, func(*agent) barrier.Sighting { return barrier.Sighting{Detail: "no route"} }, []string{"b is silent (http://b.example.org:2380: no route)"}},
		{"garbage", decision.DiskEmpty, func(*agent) barrier.Sighting {
			return barrier.Sighting{Kind: barrier.Garbage, Detail: "HTTP 418"}
		}, []string{"b cannot be understood (http://b.example.org:2380: HTTP 418)"}},
		{"waiting", decision.DiskPrepared, func(*agent) barrier.Sighting { return agentIs(barrier.Waiting) }, []string{"b has not committed yet (it is there, at http://b.example.org:2380)"}},
		{"prepared, sees not all", decision.DiskPrepared, func(*agent) barrier.Sighting {
			return agentIs(barrier.Prepared, func(a *barrier.Answer) { a.Disk = someDisk("b") })
		}, []string{"b has not committed yet (it does not see all members"}},
		{"bound without me", decision.DiskPrepared, func(a *agent) barrier.Sighting {
			return agentIs(barrier.Committed, func(x *barrier.Answer) {
				x.Disk = someDisk("b")
				x.Roster = a.seats(map[string]seed.DiskID{"b": "b"})
			})
		}, []string{"b is bound to a roster that leaves out a (its --without)"}},
		{"bound with another disk of mine", decision.DiskPrepared, func(a *agent) barrier.Sighting {
			return agentIs(barrier.Committed, func(x *barrier.Answer) {
				x.Disk = someDisk("b")
				x.Roster = a.seats(map[string]seed.DiskID{"a": "f", "b": "b"})
			})
		}, []string{"b is bound to a roster with another disk for a (" + string(someDisk("f")), "this node's is " + string(mine), "lost or moved after b (http://b.example.org:2380)"}},
		{"an etcd", decision.DiskPrepared, func(*agent) barrier.Sighting { return barrier.Sighting{Kind: barrier.Etcd, ClusterID: "c9"} }, []string{"an etcd of another cluster (ID c9) answers for b at http://b.example.org:2380"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := wordsAgent(t, "a", "a", "b")
			a.disk = tt.disk
			start := barrier.Start{State: barrier.Waiting}
			if tt.disk == decision.DiskPrepared {
				start = barrier.Start{State: barrier.Prepared, Disk: mine}
			}
			a.seesAs(start, map[string]barrier.Sighting{"b": tt.see(a)})
			got := a.words(&a.view.Peers[0])
			for _, w := range tt.want {
				if !strings.Contains(got, w) {
					t.Errorf("no %q in %s", w, got)
				}
			}
		})
	}
	t.Run("astray", func(t *testing.T) {
		a := wordsAgent(t, "a", "a", "b", "c")
		a.sees(nil)
		i := slices.IndexFunc(a.view.Peers, func(p barrier.PeerView) bool { return p.Member.Name == "b" })
		p := a.view.Peers[i]
		p.Now, p.Last = barrier.Astray, barrier.Sighting{Kind: barrier.Agent, Addr: "192.0.2.9:1", URL: "http://b.example.org:2380"}
		for _, m := range a.plan.Members {
			if m.Name == "c" {
				p.Last.Answer.MemberID = m.ID.String()
			}
		}
		if got := a.words(&p); !strings.Contains(got, "the URL of b, leads to the agent of member c (at 192.0.2.9:1)") {
			t.Error(got)
		}
		p.Now, p.Called = barrier.Silent, true
		if got := a.words(&p); !strings.Contains(got, "but it calls this node") {
			t.Error(got)
		}
	})
}

// seats is a roster of some members' disks, each named by one digit.
func (a *agent) seats(disks map[string]seed.DiskID) (r seed.Roster) {
	for _, m := range a.plan.Members {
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
		see  barrier.Sighting
		now  barrier.Standing
		want string // "": nothing
	}{
		{"mine", barrier.Sighting{}, barrier.Mine, ""},
		{"silent", barrier.Sighting{Detail: "connection refused"}, barrier.Silent, "does not lead to it: connection refused"},
		{"double", barrier.Sighting{Addr: "192.0.2.9:1", Answer: barrier.Answer{State: barrier.Prepared, Disk: someDisk("b")}}, barrier.Double, "two agents have the identity of a"},
		{"astray", barrier.Sighting{Addr: "192.0.2.9:1", Answer: barrier.Answer{MemberID: "beef"}}, barrier.Astray, "leads to the agent of member beef (at 192.0.2.9:1)"},
		{"an etcd", barrier.Sighting{ClusterID: "c9"}, barrier.Runs, "an etcd of cluster c9 answers at this member's own peer URL"},
		{"another plan", barrier.Sighting{Addr: "192.0.2.9:1"}, barrier.Differs, "an agent with another plan (at 192.0.2.9:1) answers"},
	} {
		a := wordsAgent(t, "a", "a", "b")
		a.found = &peerset.Set{Addr: netip.MustParseAddr("192.0.2.1")}
		a.sees(nil)
		a.view.Self, a.view.SelfLast = tt.now, tt.see
		got := a.ownWords()
		if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
	a := wordsAgent(t, "a", "a", "b")
	a.sees(nil)
	a.view.Self, a.view.Peers[0].Bound = barrier.Silent, true
	if got := a.ownWords(); got != "" {
		t.Errorf("a peer is bound with this disk, so its URL leads here for that peer: %s", got)
	}
	a.view.Peers[0].Bound, a.view.Disk = false, someDisk("a")
	a.view.Peers[0].Last.Answer.Proposal = []barrier.Seat{{Seat: seed.Seat{Disk: someDisk("a")}}}
	if got := a.ownWords(); got != "" {
		t.Errorf("a peer proposes this disk, so its URL leads here for that peer: %s", got)
	}
	a.view.Peers[0].Last.Answer.Proposal = nil
	a.dry, a.view.Self, a.view.SelfLast.Answer.Disk = true, barrier.Double, someDisk("a")
	if got := a.ownWords(); got != "" {
		t.Errorf("beside a command that only looks, this node's own init is called a second one: %s", got)
	}
}

func TestPlanDiff(t *testing.T) {
	a := wordsAgent(t, "a", "a", "b")
	same := barrierPlan(a.plan).Members
	if got, want := a.planDiff(same), "the same members with other roles (learners)"; got != want {
		t.Errorf("got %s", got)
	}
	ids := slices.Clone(same)
	ids[0].ID = "beef"
	if got, want := a.planDiff(ids), "the same members with another initial-cluster-token (here it is "+a.Etcd.Token()+")"; got != want {
		t.Errorf("got %s", got)
	}
	other := slices.Clone(same)
	i := slices.IndexFunc(other, func(m barrier.Member) bool { return m.Name == "b" })
	other[i].Name, other[i].PeerURLs = "c", []string{"http://c.example.org:2380"}
	if got, want := a.planDiff(other), "-b=http://b.example.org:2380 +c=http://c.example.org:2380 (- here, + there)"; got != want {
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
			wantRefusal(t, err, exit.Foreign, tt.reason, tt.want)
		})
	}
	torn := &seed.State{Kind: seed.Broken, Reason: "torn", LogLost: true}
	for _, err := range []error{Startable(torn), Sound(torn)} {
		wantRefusal(t, err, exit.Damaged, "damaged", "torn", "remove and re-add this member")
	}
	if err := Sound(&seed.State{Kind: seed.Broken, Reason: "proxy"}); strings.Contains(err.Error(), "remove and re-add") {
		t.Errorf("nothing that was voted is lost: %v", err)
	}
	wantRefusal(t, Sound(&seed.State{Kind: seed.Broken, Reason: "torn", Misplaced: true}), exit.Damaged, "misplaced", "check that the volume is mounted")
}

// TestCommands: each command has the values that this node knows, and works as printed.
func TestCommands(t *testing.T) {
	a := wordsAgent(t, "a", "a", "b", "c")
	a.Etcd.ListenPeerURLs, a.Etcd.ListenClientURLs = []string{"http://0.0.0.0:2380"}, []string{"http://0.0.0.0:2379"}
	a.Etcd.WALDir, a.Commands.Rerun = "/wal", []string{"systemctl restart etcd.service"}
	etcd := barrier.Sighting{Kind: barrier.Etcd, ClusterID: "c9", Members: []barrier.Member{
		{ID: "b", Name: "b", PeerURLs: []string{"http://b.example.org:2380"}, ClientURLs: []string{"http://b.example.org:2379"}},
		{ID: "5", Name: "a", PeerURLs: a.plan.Self.PeerURLs, ClientURLs: []string{"http://a.example.org:2379"}},
		{ID: "c", Name: "", PeerURLs: []string{"http://c.example.org:2380"}},
	}}
	a.sees(map[string]barrier.Sighting{"b": etcd})
	i := slices.IndexFunc(a.view.Peers, func(p barrier.PeerView) bool { return p.Member.Name == "b" })
	peers := a.view.Peers[i : i+1]
	got := a.replacement(peers)
	const with = "(export ETCDCTL_ENDPOINTS=http://b.example.org:2379; "
	if len(got) != 4 || got[0] != with+`until L=$(etcdctl member list) && ! echo "$L" | grep ^5; do etcdctl member remove 5 || sleep 2; done)` ||
		got[1] != with+"until etcdctl member list | grep -Fw http://a.example.org:2380; do etcdctl member add a --learner --peer-urls=http://a.example.org:2380 || sleep 2; done)" ||
		got[2] != "systemctl restart etcd.service" || got[3] != "etcdinit promote --wait --data-dir "+a.Etcd.DataDir+" --wal-dir /wal" {
		t.Errorf("commands:\n%s", strings.Join(got, "\n"))
	}
	if strings.Contains(strings.Join(got, " "), "cert") {
		t.Errorf("certificates without TLS:\n%s", strings.Join(got, "\n"))
	}
	a.Commands.Access = etcdclient.Access{CertFile: "/c.pem", KeyFile: "/c.key", CAFile: "/my ca.pem", User: "root", Password: "secret"}
	a.Etcd.PeerTLS = etcdconf.TLS{CertFile: "/p.pem", KeyFile: "/p.key"}
	got = a.addition(peers)
	if len(got) != 3 || !strings.Contains(got[0], "ETCDCTL_ENDPOINTS=http://b.example.org:2379 ETCDCTL_CACERT='/my ca.pem' ETCDCTL_CERT=/c.pem ETCDCTL_KEY=/c.key ETCDCTL_USER=root; until etcdctl member list ") || strings.Contains(got[0], "secret") {
		t.Errorf("commands:\n%s", strings.Join(got, "\n"))
	}
	a.Commands.Rerun, peers[0].Last.Version = []string{"etcdinit init --size 3"}, "3.4.23"
	if got = a.addition(peers); got[1] != `ETCDINIT_ETCD_VERSION="$(etcd --version | sed -n 's/^etcd Version: //p')" etcdinit init --size 3` {
		t.Errorf("commands beside etcd 3.4:\n%s", strings.Join(got, "\n"))
	}
	a.Commands.Rerun = nil
	if got = a.addition(peers); len(got) != 2 || !strings.Contains(got[1], " member promote $(") {
		t.Errorf("commands in a container:\n%s", strings.Join(got, "\n"))
	}
	a.Etcd.File = "/etc/etcd.yaml"
	a.Commands.Rerun = []string{"systemctl restart etcd.service"}
	if got = a.addition(peers); got[len(got)-1] != "etcdinit promote --wait --config-file /etc/etcd.yaml" {
		t.Errorf("commands with a configuration file:\n%s", strings.Join(got, "\n"))
	}
	// An etcd that has not published itself has no endpoint: this node's own ports are used, but
	// not its own host.
	peers[0].Last.Members = nil
	a.Etcd.AdvertiseClients = []string{"http://a.example.org:2379"}
	if got := a.etcdctl(peers); !strings.HasPrefix(got, "ETCDCTL_ENDPOINTS=http://b.example.org:2379 ") {
		t.Errorf("got %s", got)
	}
	peers[0].Last.URL = ""
	if got := hostOf(&peers[0]); got != "b.example.org" {
		t.Errorf("host %s", got)
	}
}

// TestAside: the commands leave an empty directory, in both layouts, and no file is lost.
func TestAside(t *testing.T) {
	t.Parallel()
	for _, separate := range []bool{false, true} {
		n := newLab(t, 2).node(t, "m1")
		if separate {
			n.wal = filepath.Join(t.TempDir(), "wal")
		}
		n.commit(t, labRoster(t, []*node{n}, map[string]seed.DiskID{"m2": someDisk("b")}))
		a := newAgent(n.config(t))
		a.state = n.state(t)
		for _, command := range a.aside("not-released") {
			if out, err := exec.CommandContext(t.Context(), "sh", "-c", command).CombinedOutput(); err != nil {
				t.Errorf("%s: %v: %s", command, err, out)
			}
		}
		if s := n.state(t); s.Kind != seed.Empty || s.DiskID != "" {
			t.Errorf("separate wal-dir: %t: %s: %s", separate, s.Kind, s.Reason)
		}
		n.prepare(t)
	}
}

// TestPendingProof: when it is proven that no write was acknowledged.
func TestPendingProof(t *testing.T) {
	const run1, run2 = "run 1", "run 2"
	a := wordsAgent(t, "a", "a", "b", "c", "d", "e")
	disks := a.seats(map[string]seed.DiskID{"a": "a", "b": "b", "c": "c", "d": "d", "e": "e"})
	pending := func(run string) func(*barrier.PeerView) {
		return func(p *barrier.PeerView) {
			p.Now, p.Last.Answer.Roster, p.Last.Answer.Nonce = barrier.IsCommitted, disks, run
		}
	}
	is := func(s barrier.Standing) func(*barrier.PeerView) {
		return func(p *barrier.PeerView) { p.Now = s }
	}
	withdrawn := func(s barrier.Standing) func(*barrier.PeerView) {
		return func(p *barrier.PeerView) {
			p.Now, p.Last.Answer.Withdrawn, p.Last.Answer.Nonce = s, []string{"c0ffee"}, run1
		}
	}
	bound := func(p *barrier.PeerView) { // to another roster
		p.Now, p.Last.Answer.Roster, p.Last.Answer.Nonce = barrier.IsCommitted, disks[1:], run1
	}
	look := func(peers map[string]func(*barrier.PeerView)) *barrier.View {
		v := &barrier.View{Plan: barrierPlan(a.plan), Roster: disks, ClusterID: "c0ffee"}
		for _, m := range v.Plan.Others() {
			p := barrier.PeerView{Member: m, Now: barrier.IsWaiting}
			if set := peers[m.Name]; set != nil {
				set(&p)
			}
			v.Peers = append(v.Peers, p)
		}
		return v
	}
	type peers = map[string]func(*barrier.PeerView)
	// Of five, three must be pending, this one included.
	for _, tt := range []struct {
		name    string
		looks   []peers
		apart   time.Duration
		want    bool
		missing string
	}{
		{"two looks at enough", []peers{{"b": pending(run1), "c": pending(run1)}, {"b": pending(run1), "c": pending(run1)}}, time.Second, true, ""},
		{"one look", []peers{{"b": pending(run1), "c": pending(run1)}}, time.Second, false, ""},
		{"two looks at once", []peers{{"b": pending(run1), "c": pending(run1)}, {"b": pending(run1), "c": pending(run1)}}, time.Second - 1, false, ""},
		{"too few", []peers{{"b": pending(run1)}, {"b": pending(run1)}}, time.Second, false, "only 2 of its disks answer as pending or withdrawn, 3 are needed"},
		{"one is silent", []peers{{"b": pending(run1), "c": pending(run1), "d": is(barrier.Silent)}, {"b": pending(run1), "c": pending(run1), "d": is(barrier.Silent)}}, time.Second, false, "d is silent"},
		{"one is silent in between", []peers{{"b": pending(run1), "c": pending(run1)}, {"b": pending(run1), "c": is(barrier.Silent)}, {"b": pending(run1), "c": pending(run1)}}, time.Second, false, ""},
		{"one is silent now", []peers{{"b": pending(run1), "c": pending(run1)}, {"b": pending(run1), "c": pending(run1)}, {"b": pending(run1), "c": pending(run1), "e": is(barrier.Unknown)}}, time.Second, false, "e is unknown"},
		{"another run", []peers{{"b": pending(run1), "c": pending(run1)}, {"b": pending(run2), "c": pending(run1)}}, time.Second, false, ""},
		{"another run, and a third look", []peers{{"b": pending(run1), "c": pending(run1)}, {"b": pending(run2), "c": pending(run1)}, {"b": pending(run2), "c": pending(run1)}}, time.Second, true, ""},
		{"one has come", []peers{{"b": pending(run1), "c": pending(run1)}, {"b": pending(run1), "c": pending(run1), "d": pending(run1)}}, time.Second, false, ""},
		{"one is released", []peers{{"b": pending(run1), "c": pending(run1), "d": is(barrier.IsReleased)}, {"b": pending(run1), "c": pending(run1), "d": is(barrier.IsReleased)}}, time.Second, false, "d is released"},
		{"an etcd runs", []peers{{"b": pending(run1), "c": pending(run1), "d": is(barrier.Runs)}, {"b": pending(run1), "c": pending(run1), "d": is(barrier.Runs)}}, time.Second, false, "d is running"},
		{"bound to another roster", []peers{{"b": pending(run1), "c": bound}, {"b": pending(run1), "c": bound}}, time.Second, false, "only 2"},
		{"withdrawn, and waits", []peers{{"b": pending(run1), "c": withdrawn(barrier.IsWaiting)}, {"b": pending(run1), "c": withdrawn(barrier.IsWaiting)}}, time.Second, true, ""},
		{"withdrawn, and is prepared", []peers{{"b": withdrawn(barrier.IsPrepared), "c": withdrawn(barrier.IsWaiting)}, {"b": withdrawn(barrier.IsPrepared), "c": withdrawn(barrier.IsWaiting)}}, time.Second, true, ""},
		{"withdrawn, and released under another roster", []peers{{"b": pending(run1), "c": withdrawn(barrier.IsReleased)}, {"b": pending(run1), "c": withdrawn(barrier.IsReleased)}}, time.Second, false, "c is released"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var p pendingProof
			now := time.Hour
			for _, l := range tt.looks {
				p.addRound(look(l), now)
				now += tt.apart
			}
			if p.holds() != tt.want || !strings.Contains(p.missing, tt.missing) || (p.missing == "") != (tt.missing == "") {
				t.Errorf("holds: %t, want %t; missing %q, want %q", p.holds(), tt.want, p.missing, tt.missing)
			}
		})
	}
	t.Run("the advice outlasts a member that has just ended", func(t *testing.T) {
		enough := peers{"b": pending(run1), "c": pending(run1)}
		ended := peers{"b": pending(run1), "c": is(barrier.Silent)}
		for name, tt := range map[string]struct {
			before []peers
			now    peers
			after  time.Duration
			want   bool
		}{
			"proven":          {[]peers{enough, enough}, ended, time.Second, true},
			"too few disks":   {[]peers{{"b": pending(run1)}}, ended, time.Second, true},
			"a disk is back":  {[]peers{{}}, peers{"b": func(p *barrier.PeerView) { p.Last.Answer.Disk = disks.Disk(p.Member.ID) }, "c": is(barrier.Silent)}, time.Second, false},
			"not proven yet":  {[]peers{enough}, ended, time.Second, false},
			"long ago":        {[]peers{enough, enough}, ended, adviceTime, false},
			"all answer":      {[]peers{enough, enough}, enough, time.Second, false},
			"one is released": {[]peers{enough, enough}, peers{"b": is(barrier.IsReleased), "c": is(barrier.Silent)}, time.Second, false},
			"an etcd runs":    {[]peers{enough, enough}, peers{"b": is(barrier.Vague), "c": is(barrier.Silent)}, time.Second, false},
		} {
			var p pendingProof
			now := time.Hour
			for _, l := range tt.before {
				now += proofTime
				p.addRound(look(l), now)
			}
			if got := p.stillAdvises(look(tt.now), now+tt.after); got != tt.want {
				t.Errorf("%s: %t", name, got)
			}
		}
	})
	t.Run("not of the roster", func(t *testing.T) {
		v := look(peers{"b": pending(run1), "c": is(barrier.Silent)})
		v.Roster = a.seats(map[string]seed.DiskID{"a": "a", "b": "b"})
		var p pendingProof
		p.addRound(v, 0)
		if strings.Contains(p.missing, "silent") {
			t.Errorf("a member that the roster leaves out is waited for: %s", p.missing)
		}
	})
}

// TestDead: a roster that cannot be completed.
func TestDead(t *testing.T) {
	a := wordsAgent(t, "a", "a", "b")
	v := &barrier.View{Roster: a.seats(map[string]seed.DiskID{"a": "a", "b": "b"})}
	peer := barrier.PeerView{}
	for _, m := range barrierPlan(a.plan).Others() {
		peer.Member = m
	}
	for _, tt := range []struct {
		now  barrier.Standing
		disk seed.DiskID
		want bool
	}{
		{barrier.Silent, "", false},
		{barrier.IsPrepared, someDisk("b"), false},
		{barrier.IsCommitted, someDisk("b"), false},
		{barrier.IsPrepared, someDisk("c"), true},
		{barrier.IsWaiting, "", true},
	} {
		peer.Now, peer.Last.Answer.Disk = tt.now, tt.disk
		v.Peers = []barrier.PeerView{peer}
		if got := diskReplaced(v); got != tt.want {
			t.Errorf("%s with disk %q: %t", tt.now, tt.disk, got)
		}
	}
}

// TestHandoffFaults: an error while writing the handoff is reported, and the warnings of the
// handoff are in the report.
func TestHandoffFaults(t *testing.T) {
	t.Parallel()
	n := newLab(t, 1).node(t, "m1")
	n.start(t, func(c *Config) { c.Handoff.EnvFile = t.TempDir() }).refused(exit.Write, "output", "--env-file", "is a directory")
	n.start(t, func(c *Config) { c.Handoff.ConfigOut = filepath.Join(os.DevNull, "x") }).refused(exit.Write, "output", "--config-out")
	if _, err := os.Stat("/dev/full"); err == nil {
		n.start(t, func(c *Config) { c.Handoff.EnvFile = "/dev/full" }).refused(exit.Write, "handoff", "--env-file", "the seed in "+n.data+" is committed: the next run continues from there")
	}
	out := filepath.Join(t.TempDir(), "a", "etcd.yaml")
	res := n.start(t, func(c *Config) {
		c.Handoff.ConfigOut, c.Handoff.ListenSelf, c.Discovery.SelfIP = out, true, netip.MustParseAddr(n.ip)
	}).ok()
	data, err := os.ReadFile(out)
	if err != nil || res.ConfigOut != out || !strings.Contains(string(data), n.peerURL("m1")) {
		t.Errorf("%s, %v, %+v", data, err, res)
	}
}

// TestOtherwise: the messages if the agent does not know more.
func TestOtherwise(t *testing.T) {
	a := wordsAgent(t, "a", "a", "b")
	if e := asExit(errors.New("plain")); e.Msg != "plain" {
		t.Errorf("%+v", e)
	}
	a.noContradiction(peerset.Set{Self: -1}, errors.New("odd"))
	if a.records != decision.RecordsSilent || a.messageEnd != ", DNS not used" || len(a.warnings) > 0 {
		t.Errorf("records %d, remark %q, warnings %q", a.records, a.messageEnd, a.warnings)
	}
	a.noContradiction(peerset.Set{Self: -1}, &discovery.Error{Kind: discovery.NotSelf, Msg: "nobody"})
	if a.records != decision.RecordsSilent {
		t.Errorf("an empty set says that this node is nobody: %d", a.records)
	}
	if _, err := a.act(t.Context(), decision.Outcome{Step: decision.Step(99)}); err == nil {
		t.Error("an unknown step passes")
	}
	for d := decision.DiskEmpty; d <= decision.DiskDamaged; d++ {
		if d.String() == "" {
			t.Errorf("no words for disk %d", int(d))
		}
	}
	if got := a.committedWords(); got != "nothing was written" {
		t.Error(got)
	}
	a.seeded = true
	if got := a.committedWords(); !strings.Contains(got, "is complete") {
		t.Error(got)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := a.stopped(ctx); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	a.reportState(&seed.State{Ignored: []string{"/d/x.tmp"}, Foreign: []string{"/d/y", "/d/lost+found"}, RecordProblem: "it cannot be read"})
	if !slices.Equal(a.warnings, []string{"it cannot be read"}) {
		t.Errorf("warnings %q", a.warnings)
	}
}

// TestRefusalURLOrder: a running cluster may list this member's URLs in another order than discovery.
func TestRefusalURLOrder(t *testing.T) {
	t.Parallel()
	a := wordsAgent(t, "a", "a", "b", "c")
	spec := seed.Spec{DataDir: a.Etcd.DataDir, Token: "t", Self: "a", Members: []seed.Member{
		{Name: "a", PeerURLs: []string{"http://10.0.0.1:2380", "http://10.1.0.1:2380"}},
		{Name: "b", PeerURLs: []string{"http://b:2380"}},
		{Name: "c", PeerURLs: []string{"http://c:2380"}},
	}}
	var err error
	if a.plan, err = seed.New(spec); err != nil {
		t.Fatal(err)
	}
	s := barrier.Sighting{Kind: barrier.Etcd, ClusterID: "77", Members: []barrier.Member{
		{ID: "abc", Name: "a", PeerURLs: []string{"http://10.1.0.1:2380", "http://10.0.0.1:2380"}, ClientURLs: []string{"http://10.0.0.1:2379"}, Started: true},
		{ID: "b", Name: "b", PeerURLs: []string{"http://b:2380"}, ClientURLs: []string{"http://b:2379"}, Started: true},
		{ID: "c", Name: "c", PeerURLs: []string{"http://c:2380"}, ClientURLs: []string{"http://c:2379"}, Started: true},
	}}
	a.sees(map[string]barrier.Sighting{"b": s, "c": s})
	e := a.refuse(decision.Decide(a.input(false)))
	if commands := strings.Join(e.Commands, "\n"); strings.Contains(e.Msg, "does not list") || !strings.Contains(commands, "member remove abc") || strings.Contains(commands, "http://10.0.0.1:2379") {
		t.Errorf("%s\n%s", e.Msg, commands)
	}
}
