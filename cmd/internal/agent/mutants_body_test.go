//go:build mutants

package agent

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// bodyMutant breaks a rule that is outside the simulation: it replaces the body of a function
// or the value of a constant. killer is the test of the same package that must fail.
type bodyMutant struct {
	rule string
	// name is a function, a Type.Method or a constant of package pkg; a name that does not
	// exist is an error.
	pkg, name string
	body      string
	killer    string
}

const (
	meeting = "cmd/internal/rendezvous"
	here    = "cmd/internal/agent"
	disks   = "seed"
)

// To add one, name the function and write a body without the rule. Imports that the new body
// does not need are blanked.
func bodyMutants() []bodyMutant {
	const parseAnything = `data, err := io.ReadAll(r)
		var a Answer
		if err = errors.Join(err, json.Unmarshal(data, &a)); err != nil { return Answer{}, errors.New("answer is not an agent's JSON") }
		return a, a.check()`
	return []bodyMutant{
		// What answers are accepted.
		{"a newer format is unknown, and an answer is bounded", meeting, "parser.parse", parseAnything, "TestParse"},
		{"only equal lists are shared", meeting, "sharedList.UnmarshalJSON", `if s.last.text == nil {
				s.last.text = bytes.Clone(text)
				_ = json.Unmarshal(text, &s.last.list)
			}
			s.list = s.last.list
			return nil`, "TestSharedSeats"},
		{"an answer is checked", meeting, "Answer.check", `return nil`, "TestParse"},
		{"an ID has a form", meeting, "validID", `return id != ""`, "TestParse"},
		{"strings are printable", meeting, "unprintable", `return false`, "TestParse"},
		{"strings are bounded", meeting, "maxText", `1 << 20`, "TestParse"},
		{"members are bounded", meeting, "MaxMembers", `1 << 20`, "TestParse"},
		{"a stranger's text is cleaned", meeting, "clean", `return s`, "TestClean"},

		// What the machine knows.
		{"the member asked for answers", meeting, "Machine.agent", `switch a.State {
			case Waiting: return IsWaiting
			case Prepared: return IsPrepared
			case Committed: return IsCommitted
			case Released: return IsReleased
			}
			return Unknown`, "TestStanding"},
		{"another token is not another member", meeting, "Machine.otherID", `return false`, "TestOtherToken"},
		{"an etcd of another cluster", meeting, "Machine.etcd", `return Unstarted`, "TestStanding"},
		{"my own URL", meeting, "Machine.own", `return Mine`, "TestSelf"},
		{"a proposal has every seat", meeting, "Machine.reached", `return "", ""`, "TestProposal"},
		{"an etcd of a birth that is known", meeting, "Machine.bornOn", `return ""`, "TestCounted"},
		{"only an etcd of a birth that is known", meeting, "Machine.bornOn", `return birth.DiskID("x")`, "TestCounted"},
		{"agreed is the same proposal", meeting, "Machine.agreed", `return m.standing(&k.last).Agrees()`, "TestAgreed"},
		{"bound is bound to my roster", meeting, "Machine.binds", `return m.bound() && m.standing(s) == IsCommitted`, "TestBound"},
		{"a full list", meeting, "Machine.full", `return true`, "TestFirm"},
		{"a full list at once", meeting, "Machine.full", `return false`, "TestFirm"},
		{"a second apart", meeting, "settled", `0`, "TestFirm"},
		{"lists are compared", meeting, "lists", `return "list"`, "TestFirm"},
		{"a disk ID needs a new round", meeting, "Machine.Prepare", `m.State, m.Disk = Prepared, disk
			return m`, "TestFresh"},
		{"a release needs a new round", meeting, "Machine.Release", `m.State = Released
			return m`, "TestFresh"},
		{"a new plan forgets", meeting, "Machine.Replan", `m.Plan = plan
			if m.peers == nil { for _, p := range plan.Others() { m.peers = append(m.peers, knowledge{member: p}) } }
			return m`, "TestFresh"},

		// The listener.
		{"only one path", meeting, "Path", `"/etcdinit/v1/state"`, "TestListener"},
		{"never 403", meeting, "server.ServeHTTP", `if r.URL.Path != Path || r.URL.RawQuery != "" || r.Method != http.MethodGet {
				http.Error(w, "no", http.StatusForbidden)
				return
			}
			answer, sent := s.answer(parseCall(r.Header.Get(callHeader)))
			if answer == nil { http.Error(w, "busy", http.StatusServiceUnavailable); return }
			if json.NewEncoder(w).Encode(answer) == nil { sent() }`, "TestListener"},
		{"overload is 503", meeting, "server.ServeHTTP", `select {
			case s.busy <- struct{}{}:
				defer func() { <-s.busy }()
			default:
				http.Error(w, "busy", http.StatusForbidden)
				return
			}
			answer, sent := s.answer(parseCall(r.Header.Get(callHeader)))
			if answer == nil { http.Error(w, "busy", http.StatusServiceUnavailable); return }
			if json.NewEncoder(w).Encode(answer) == nil { sent() }`, "TestOverload"},
		{"one host has its share", meeting, "connLimit.enter", `c.mu.Lock()
			defer c.mu.Unlock()
			if c.all >= maxConns { return false }
			c.all++
			c.perHost[host]++
			return true`, "TestConnLimit"},
		{"all hosts have their share", meeting, "connLimit.enter", `c.mu.Lock()
			defer c.mu.Unlock()
			if c.perHost[host] >= maxPerHost || c.all > 1<<12 { return false }
			c.all++
			c.perHost[host]++
			return true`, "TestConnLimit"},
		{"a connection that is closed does not count", meeting, "connLimit.leave", ``, "TestConnLimit"},

		// The barrier.
		{"an answer waits for the step", meeting, "Barrier.Act", `return step()`, "TestBarrierAct"},
		{"nothing is said of a directory that has changed", meeting, "Barrier.answer", `b.mu.Lock()
			defer b.mu.Unlock()
			a := b.machine.Answer()
			return &a, func() {}`, "TestBarrierStill"},
		{"a round that cannot decide is not made", meeting, "Barrier.consider", `if len(b.called) > 0 && b.machine.State != Released { signal(b.news) }`, "TestBarrierPatient"},
		{"a call is a reason to look", meeting, "Barrier.consider", ``, "TestBarrierMeets"},
		{"who is left out is not waited for", meeting, "Barrier.seenAt", `if k.last.Kind == Agent { return level(k.last.Answer.State, key(k.last.Answer.Proposal)) }
			return 0`, "TestBarrierWithout"},
		{"calls are bounded", meeting, "wakeBurst", `1 << 20`, "TestBarrierWakes"},
		{"a silent peer that calls", meeting, "Barrier.view", `return b.machine.View()`, "TestBarrierCalled"},
		{"a farewell waits", meeting, "Barrier.Farewell", ``, "TestFarewell"},
		{"levels", meeting, "level", `return 1`, "TestLevels"},
		{"a call tells a new proposal", meeting, "key", `return "-"`, "TestKey"},
		{"my own URL is not waited for", meeting, "selfTime", `time.Hour`, "TestHairpin"},
		{"my own URL is asked after the release", meeting, "Machine.AsksOwn", `return m.own() != Mine`, "TestOwnURL"},
		{"a connection has a limited life", meeting, "lineTime", `time.Hour`, "TestBarrierConnections"},
		{"a handshake may outlast its round", meeting, "tlsTime", `time.Second`, "TestSlowTLS"},

		// Certificates.
		{
			"the listener demands what etcd will", meeting, "material.caller",
			`return nil`, "TestMutual",
		},
		{"a bad certificate is told", meeting, "checkChain", `return nil`, "TestRehearsal"},
		{"the usage of a certificate", meeting, "usable", `return true`, "TestClientUsage"},

		// What the agent does with its disk and its records.
		{"the directory is looked at again", here, "agent.unchanged", `return true`, "TestStill"},
		{"no step on another directory", here, "agent.mayAct", `return !a.roundIsOld()`, "TestStill"},
		{"no step on an old round", here, "agent.roundIsOld", `return false`, "TestStale"},
		{"a large cluster has more time to act", here, "agent.roundIsOld", `return a.began > 0 && a.clock()-a.began > oldRound`, "TestOldRound"},
		{"a large cluster pauses longer", here, "crowdPause", `return 0`, "TestPauseEnds"},
		{"peers that ask wait for the step", here, "agent.holdingAnswers", `return step()`, "TestHushed"},
		{"a disk ID is durable before it is said", here, "agent.prepare", `a.barrier.Prepared("0123456789abcdef0123456789abcdef")
			return a.dir.prepare(a.spec(*a.found), a.Log)`, "TestSaidOnceDone"},
		{"a seed is durable before it is said", here, "agent.commit", `a.barrier.Committed(a.view.Roster)
			return a.write(ctx, a.plan.Born(a.view.Roster, true))`, "TestSaidOnceDone"},
		{"a release is durable before it is said", here, "agent.release", `a.barrier.Released()
			return a.dir.release(a.state)`, "TestSaidOnceDone"},
		{"what is found is confirmed before it is said", here, "agent.openBarrier", `b, err := rendezvous.Open(ctx, a.barrierConfig())
			a.barrier = b
			return err`, "TestFoundIsConfirmed"},
		{"a contradiction puts the mark back", here, "agent.revoke", `return &exit.Error{Status: exit.Unsafe, Reason: "disk-copied", Msg: "refusing to start etcd on "+a.Etcd.DataDir+", "+a.contradictionWords(out)+"; marked as pending again"}`, "TestContradicted"},
		{"records are looked up again", here, "agent.askRecords", ``, "TestAskRecords"},
		{"a peer that calls and is silent is looked up at once", here, "recheckSoon", `recheckRecords`, "TestAskRecords"},
		{"new addresses are dialled", here, "addressBook.update", `if b.addrs == nil { b.addrs = make(map[string][]netip.Addr) }
			for _, p := range peers {
				if host := strings.ToLower(p.Host); b.addrs[host] == nil { b.addrs[host] = p.Addrs }
			}
			return false`, "TestBook"},
		{"a round at old addresses ends", here, "recordWatcher.roundContext", `return context.WithCancel(ctx)`, "TestLookout"},
		{"a plan that DNS has changed is taken over", here, "agent.takeRecords", `return nil`, "TestPlanChanges"},
		{"a dead family costs nothing", here, "race", `for _, addrs := range families {
				if conn, err := dial.InTurn(ctx, network, addrs); err == nil { return conn, nil }
			}
			return nil, context.DeadlineExceeded`, "TestDeadAddresses"},
		{"a proof takes two looks", here, "proofTime", `0`, "TestPendingProof"},
		{"a withdrawal needs its proof", here, "pendingProof.holds", `return true`, "TestWithdraw"},

		// What the disk allows.
		{"a mark is removed from the seed that was looked at", disks, "sameSeed", `return nil`, "TestReleaseRefuses"},
		{"what is found is synced", disks, "confirmSeed", `return nil`, "TestConfirmReads"},
		{"a disk ID is synced before it is said", disks, "tokens.sync", `return nil`, "TestConfirmReads"},
		{"a disk ID is used up", disks, "token.useUp", `return nil`, "TestBorn"},
		{"only the agreed disk ID is bound", disks, "apply.choose", `a.disk = a.tokens.same()
			return nil`, "TestBornOn"},
		{"a rollback takes only its own", disks, "mine", `return true`, "TestFileSystemAnswers"},
		{"both sides of a wal-dir have the disk ID", disks, "tokens.same", `if !t.data.whole { return "" }
			return t.data.ids[0]`, "TestPrepare"},
		{"only a pending seed is withdrawn", disks, "withdrawable", `st, _, err := examine(dirs)
			return st, err`, "TestWithdrawRefuses"},
		{"a look tells another directory", disks, "look", `return Sight{}, nil`, "TestSight"},
		{"a restored log has the snapshot record", disks, "restored.log", `return raftlog.Write(dir, id, r.members)`, "TestRestoreBoots"},
		{"another file is read again", disks, "Staged.mayBe", `return true`, "TestStageOtherFile"},

		// A cluster's ID.
		{"the ID names the disks", "internal/birth", "Roster.ClusterID", `sum := sha256.Sum256([]byte(planDigest))
			return binary.BigEndian.Uint64(sum[:8])`, "TestClusterID"},
	}
}

// mutate returns the source of the file that has the declaration, with another body or value.
func mutate(dir, name, body string) (file string, source []byte, err error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return "", nil, err
	}
	found := 0
	for _, f := range files {
		if strings.HasSuffix(f, "_test.go") {
			continue
		}
		src, readErr := os.ReadFile(f)
		if readErr != nil {
			return "", nil, readErr
		}
		set := token.NewFileSet()
		tree, parseErr := parser.ParseFile(set, f, src, parser.SkipObjectResolution)
		if parseErr != nil {
			return "", nil, parseErr
		}
		from, to := declared(tree, name)
		if from == token.NoPos {
			continue
		}
		found++
		at := func(p token.Pos) int { return set.Position(p).Offset }
		file, source = f, slices.Concat(src[:at(from)], []byte(body), src[at(to):])
	}
	if found != 1 {
		return "", nil, fmt.Errorf("%s declares %q %d times, not once: name what has the rule now", dir, name, found)
	}
	source, err = blankImports(source)
	return file, source, err
}

// declared returns the position of a function's body, or of a constant's value.
func declared(tree *ast.File, name string) (from, to token.Pos) {
	for _, d := range tree.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			full := d.Name.Name
			if d.Recv != nil {
				t := d.Recv.List[0].Type
				if star, ok := t.(*ast.StarExpr); ok {
					t = star.X
				}
				if generic, ok := t.(*ast.IndexExpr); ok {
					t = generic.X
				}
				if id, ok := t.(*ast.Ident); ok {
					full = id.Name + "." + full
				}
			}
			if full == name && d.Body != nil {
				return d.Body.Lbrace + 1, d.Body.Rbrace
			}
		case *ast.GenDecl:
			for _, s := range d.Specs {
				v, ok := s.(*ast.ValueSpec)
				if ok && len(v.Names) == 1 && v.Names[0].Name == name && len(v.Values) == 1 {
					return v.Values[0].Pos(), v.Values[0].End()
				}
			}
		}
	}
	return token.NoPos, token.NoPos
}

// blankImports blanks the imports that are no longer used.
func blankImports(source []byte) ([]byte, error) {
	set := token.NewFileSet()
	tree, err := parser.ParseFile(set, "mutant.go", source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, fmt.Errorf("the new body: %w", err)
	}
	used := make(map[string]bool)
	ast.Inspect(tree, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if id, ok := s.X.(*ast.Ident); ok {
				used[id.Name] = true
			}
		}
		return true
	})
	version := regexp.MustCompile(`^v\d+$`)
	for _, i := range tree.Imports {
		full, quoteErr := strconv.Unquote(i.Path.Value)
		if quoteErr != nil {
			return nil, quoteErr
		}
		name := path.Base(full)
		if version.MatchString(name) {
			name = path.Base(path.Dir(full))
		}
		if i.Name == nil && !used[name] {
			i.Name = ast.NewIdent("_")
		}
	}
	var b strings.Builder
	err = format.Node(&b, set, tree)
	return []byte(b.String()), err
}

// TestMutantsBodies breaks the rules that are outside the simulation.
func TestMutantsBodies(t *testing.T) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range bodyMutants() {
		t.Run(m.rule, func(t *testing.T) {
			t.Parallel()
			file, source, err := mutate(filepath.Join(root, m.pkg), m.name, m.body)
			if err != nil {
				t.Fatal(err)
			}
			dir := t.TempDir()
			broken := filepath.Join(dir, "broken.go")
			if err = os.WriteFile(broken, source, 0o600); err != nil {
				t.Fatal(err)
			}
			overlay, err := json.Marshal(map[string]map[string]string{"Replace": {file: broken}})
			if err != nil {
				t.Fatal(err)
			}
			list := filepath.Join(dir, "overlay.json")
			if err = os.WriteFile(list, overlay, 0o600); err != nil {
				t.Fatal(err)
			}
			cmd := exec.CommandContext(t.Context(), "go", "test", "-overlay", list, "-vet=off", "-count=1", "-timeout=30s", "-run", "^"+m.killer+"$", "./"+m.pkg)
			cmd.Dir = root
			out, err := cmd.CombinedOutput()
			text := string(out)
			late := strings.Contains(text, "panic: test timed out") && strings.Contains(text, m.killer)
			switch {
			case err == nil && strings.Contains(text, "no tests to run"):
				t.Errorf("there is no test %s in %s", m.killer, m.pkg)
			case err == nil:
				t.Errorf("%s does not notice", m.killer)
			case !strings.Contains(text, "--- FAIL: "+m.killer) && !late:
				t.Errorf("it was not %s that failed:\n%s", m.killer, text)
			}
		})
	}
}

// TestMutantsNames: every name exists. So a rename is detected within a second.
func TestMutantsNames(t *testing.T) {
	for _, m := range bodyMutants() {
		if _, _, err := mutate("../../../"+m.pkg, m.name, m.body); err != nil {
			t.Errorf("%s: %v", m.rule, err)
		}
	}
	if _, _, err := mutate("../rendezvous", "Machine.nothing", ""); err == nil || !strings.Contains(err.Error(), "0 times") {
		t.Errorf("a name that is gone: %v", err)
	}
}
