package agent

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/sleep"
	"github.com/etcdinit/etcdinit/seed"
)

// TestChooseGiver: a healthy follower that has applied most; the leader only if its database
// is small; no etcd that may send a wrong database.
func TestChooseGiver(t *testing.T) {
	t.Parallel()
	giver := func(id uint64, change func(*etcdclient.Status)) Giver {
		s := etcdclient.Status{Leader: 1, Version: "3.6.1", Applied: 100, DBSize: 1 << 30}
		if change != nil {
			change(&s)
		}
		return Giver{ID: types.ID(id), Endpoint: "http://m" + strconv.FormatUint(id, 10) + ":2379", Status: s}
	}
	leader := giver(1, nil)
	small := giver(1, func(s *etcdclient.Status) { s.DBSize = 1 << 20 })
	follower := giver(2, nil)
	ahead := giver(3, func(s *etcdclient.Status) { s.Applied = 101 })
	sick := giver(4, func(s *etcdclient.Status) { s.Errors, s.Applied = []string{"NOSPACE"}, 200 })
	learner := giver(5, func(s *etcdclient.Status) { s.IsLearner, s.Applied = true, 200 })
	lost := giver(6, func(s *etcdclient.Status) { s.Leader, s.Applied = 0, 200 })
	old := giver(7, func(s *etcdclient.Status) { s.Version = "3.5.5" })
	ancient := giver(8, func(s *etcdclient.Status) { s.Version = "3.4.30" })
	for _, tt := range []struct {
		name   string
		givers []Giver
		here   string
		want   uint64
		why    string
	}{
		{"a follower", []Giver{leader, follower}, "", 2, ""},
		{"the one that is ahead", []Giver{leader, follower, ahead}, "3.6.0", 3, ""},
		{"not one that is sick, a learner, or without a leader", []Giver{sick, learner, lost, follower, leader}, "3.6.0", 2, ""},
		{"the leader alone, large", []Giver{leader}, "", 0, "only the leader"},
		{"the leader alone, small", []Giver{small}, "", 1, ""},
		{"nobody", nil, "", 0, "no member is healthy enough"},
		{"none is healthy", []Giver{sick, lost}, "", 0, "no member is healthy enough"},
		{"an old one among them", []Giver{leader, follower, old}, "", 0, "3.5.6"},
		{"3.4", []Giver{ancient}, "", 0, "3.5.6"},
		{"3.4 here", []Giver{leader, follower}, "3.4.30", 0, "3.4.30"},
	} {
		got, err := chooseGiver(tt.givers, tt.here)
		var none NoGiverError
		if uint64(got.ID) != tt.want || (err != nil) != (tt.why != "") || err != nil && (!errors.As(err, &none) || !strings.Contains(err.Error(), tt.why)) {
			t.Errorf("%s: %+v, %v; want %d, %q", tt.name, got, err, tt.want, tt.why)
		}
	}
}

// TestTail: the entries that come while the rest of a database is read and opened.
func TestTail(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		rate       float64
		size, read int64
		took       time.Duration
		over       bool
	}{
		{0, 10 << 30, 64 << 20, time.Second, false},
		{300, 1_250_000_000, 64 << 20, 400 * time.Millisecond, false}, // 7.5 s and 3.75 s to open it
		{300, 1_250_000_000, 64 << 20, time.Second, true},
		{100, 1_250_000_000, 64 << 20, time.Second, false},
		{1000, 1_250_000_000, 0, 0, false}, // nothing is known yet
	} {
		if got := predictEntries(tt.rate, tt.size, tt.read, tt.took) > maxTail; got != tt.over {
			t.Errorf("%+v: %.0f entries", tt, predictEntries(tt.rate, tt.size, tt.read, tt.took))
		}
	}
}

// scripted is a member whose status changes from call to call.
type scripted struct {
	Cluster  // nil: nothing else is called
	statuses []etcdclient.Status
	opened   int
	image    func() io.Reader // nil: the stream breaks off
}

func (s *scripted) Status(context.Context, string) (etcdclient.Status, error) {
	st := s.statuses[0]
	if len(s.statuses) > 1 {
		s.statuses = s.statuses[1:]
	}
	return st, nil
}

func (s *scripted) Snapshot(context.Context) (io.ReadCloser, error) {
	s.opened++
	if s.image != nil {
		return io.NopCloser(s.image()), nil
	}
	return nil, errors.New("the stream broke off")
}

// TestReaderBreaks: a stream that does not start, or breaks off, leaves nothing behind.
func TestReaderBreaks(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	link := &scripted{statuses: []etcdclient.Status{{MemberID: 1, Term: 2, Applied: 10}}}
	r := reader{link: link, giver: Giver{ID: 1, Endpoint: "http://a:2379"}, spec: seed.Spec{DataDir: dir}, log: zap.NewNop()}
	if _, err := r.read(t.Context()); err == nil || !strings.Contains(err.Error(), "broke off") || link.opened != 1 {
		t.Errorf("%v after %d tries", err, link.opened)
	}
	if st, err := seed.Inspect(dir, ""); err != nil || st.Kind != seed.Empty || len(st.Staged)+len(st.Leftovers) > 0 {
		t.Errorf("left behind: %+v, %v", st, err)
	}
}

// TestSeatConditions: each single condition that fails is enough to refuse.
func TestSeatConditions(t *testing.T) {
	t.Parallel()
	whole := Seat{Empty: true, Answer: 1, SameID: true, Listed: true, Voter: true, Never: true, Peers: true, Unseen: true, Started: 1, Voters: 2, Suffices: true}
	holds := func(s Seat) bool {
		for _, c := range s.Conditions() {
			if !c.OK {
				return false
			}
		}
		return true
	}
	if !holds(whole) {
		t.Error("all hold, and it is refused")
	}
	for name, change := range map[string]func(*Seat){
		"data here": func(s *Seat) { s.Empty = false }, "nobody": func(s *Seat) { s.Answer = 0 }, "two clusters": func(s *Seat) { s.SameID = false },
		"an old etcd": func(s *Seat) { s.TooOld = true }, "a quorum": func(s *Seat) { s.Quorum = true }, "not listed": func(s *Seat) { s.Listed = false }, "a learner": func(s *Seat) { s.Voter = false },
		"has run": func(s *Seat) { s.Never = false }, "not known who called": func(s *Seat) { s.Peers = false }, "it was connected": func(s *Seat) { s.Unseen = false }, "not enough": func(s *Seat) { s.Suffices = false },
	} {
		s := whole
		change(&s)
		if holds(s) {
			t.Errorf("%s: the seat is taken", name)
		}
	}
}

// image streams a database that has applied entry 1, of term 1.
func image(t *testing.T) []byte {
	t.Helper()
	dir := t.TempDir()
	plan, err := seed.New(seed.Spec{DataDir: dir, Token: "t", Self: "a", Members: []seed.Member{{Name: "a", PeerURLs: []string{"http://192.0.2.1:2380"}}}})
	if err == nil {
		err = plan.Apply(t.Context(), zap.NewNop())
	}
	if err != nil {
		t.Fatal(err)
	}
	return readWhole(t, dir)
}

// TestReaderTerm: a database has its index and its term as two values, and a member that
// starts from an index with another term accepts nothing. Only a term that the source had
// before and after the read counts, and the source must stay the same member.
func TestReaderTerm(t *testing.T) {
	t.Parallel()
	data := image(t)
	at := func(id, term, applied uint64) etcdclient.Status {
		return etcdclient.Status{MemberID: types.ID(id), Term: term, Applied: applied}
	}
	for _, tt := range []struct {
		name     string
		statuses []etcdclient.Status // one before and one after each read; the last one stays
		need     uint64
		opened   int
		why      string
	}{
		{"its own", []etcdclient.Status{at(1, 1, 1)}, 0, 1, ""},
		{"one below", []etcdclient.Status{at(1, 2, 1)}, 0, feedTries, "term 2 before, 1 in the image, 2 after"},
		{"one above", []etcdclient.Status{at(1, 0, 1)}, 0, feedTries, "term 0 before, 1 in the image, 0 after"},
		{"it rose meanwhile, then not", []etcdclient.Status{at(1, 1, 1), at(1, 2, 1), at(1, 1, 1)}, 0, 2, ""},
		{"another member answers afterwards", []etcdclient.Status{at(1, 1, 1), at(2, 1, 1)}, 0, 1, "member 2 answers at"},
		{"another member answers first", []etcdclient.Status{at(2, 1, 1)}, 0, 0, "member 2 answers at"},
		{"it applies what it must first", []etcdclient.Status{at(1, 1, 0), at(1, 1, 0), at(1, 1, 1)}, 1, 1, ""},
		{"too many came meanwhile", []etcdclient.Status{at(1, 1, 1), at(1, 1, lateTail+2)}, 0, 1, "would send it again"},
	} {
		link := &scripted{statuses: tt.statuses, image: func() io.Reader { return bytes.NewReader(data) }}
		r := reader{link: link, giver: Giver{ID: 1, Endpoint: "http://a:2379"}, spec: seed.Spec{DataDir: t.TempDir()}, log: zap.NewNop(), need: tt.need}
		_, err := r.read(t.Context())
		if (err == nil) != (tt.why == "") || err != nil && !strings.Contains(err.Error(), tt.why) || link.opened != tt.opened {
			t.Errorf("%s: %v after %d reads, want %q after %d", tt.name, err, link.opened, tt.why, tt.opened)
		}
	}
}

// endless streams a database of which only the beginning is ever known to be correct.
type endless struct{ at int64 }

func (e *endless) Read(p []byte) (int, error) {
	clear(p)
	if e.at == 0 && len(p) >= 20 {
		binary.NativeEndian.PutUint32(p[16:], 0xED0CDAED)
	}
	e.at += int64(len(p))
	return len(p), nil
}

// TestReaderOverflow: if more entries would come than the leader keeps, the read ends early,
// with the reason.
func TestReaderOverflow(t *testing.T) {
	t.Parallel()
	const gb = 1 << 30
	link := &scripted{statuses: []etcdclient.Status{
		{MemberID: 1, Term: 1, DBSize: gb}, {MemberID: 1, Term: 1, DBSize: gb, Applied: 100_000},
	}}
	stream := &endless{}
	link.image = func() io.Reader { return stream }
	dir := t.TempDir()
	r := reader{link: link, giver: Giver{ID: 1, Endpoint: "http://a:2379"}, spec: seed.Spec{DataDir: dir}, log: zap.NewNop()}
	var shown string
	r.tell = func(w progress.Wait) { shown = w.Cause }
	_, err := r.read(t.Context())
	if !strings.Contains(shown, " of 1074 MB, ") || !strings.HasSuffix(shown, " left") {
		t.Errorf("the progress was %q", shown)
	}
	var none NoGiverError
	if !errors.As(err, &none) || !strings.Contains(err.Error(), "and the leader keeps 5000") || stream.at < smallDB || stream.at > 2*smallDB {
		t.Errorf("%v after %d bytes", err, stream.at)
	}
	if st, err := seed.Inspect(dir, ""); err != nil || len(st.Staged)+len(st.Leftovers) > 0 {
		t.Errorf("left behind: %+v, %v", st, err)
	}
}

// frozenMember sends a first piece, then nothing until its context ends.
type frozenMember struct {
	scripted
	piece []byte
}

func (f *frozenMember) Snapshot(ctx context.Context) (io.ReadCloser, error) {
	if f.piece == nil { // the client asks again and again
		<-ctx.Done()
		return nil, ctx.Err()
	}
	r, w := io.Pipe()
	go func() {
		_, _ = w.Write(f.piece) // the reader may have closed its end
		<-ctx.Done()
		_ = w.CloseWithError(ctx.Err()) // as documented
	}()
	return r, nil
}

// TestReaderFrozen: a stream that does not start, or stops, ends with its reason and leaves
// nothing behind.
func TestReaderFrozen(t *testing.T) {
	t.Parallel()
	data := image(t)
	for name, piece := range map[string][]byte{"in the middle": data[:len(data)/2], "from the start": nil} {
		dir := t.TempDir()
		link := &frozenMember{scripted{statuses: []etcdclient.Status{{MemberID: 1, Term: 1}}}, piece}
		r := reader{link: link, giver: Giver{ID: 1, Endpoint: "http://a:2379"}, spec: seed.Spec{DataDir: dir}, log: zap.NewNop(), stall: 200 * time.Millisecond}
		if _, err := r.read(t.Context()); err == nil || !strings.Contains(err.Error(), "nothing came for 200ms") {
			t.Errorf("%s: %v", name, err)
		}
		if st, err := seed.Inspect(dir, ""); err != nil || len(st.Staged)+len(st.Leftovers) > 0 {
			t.Errorf("%s: left behind: %+v, %v", name, st, err)
		}
	}
}

// TestAnother: after an error of one member, another one may work.
func TestAnother(t *testing.T) {
	t.Parallel()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for name, tt := range map[string]struct {
		ctx  context.Context // of a test
		err  error
		want bool
	}{
		"broke off": {t.Context(), errors.New("unexpected EOF"), true}, "damaged": {t.Context(), &seed.Error{Kind: seed.Invalid}, true},
		"no space": {t.Context(), &seed.Error{Kind: seed.Write}, false}, "another run": {t.Context(), &seed.Error{Kind: seed.Changed}, false},
		"too slow": {t.Context(), NoGiverError("slow"), false}, "interrupted": {ended, errors.New("x"), false},
		"the file system": {t.Context(), errors.ErrUnsupported, false},
	} {
		if got := othersMayDoBetter(tt.ctx, tt.err); got != tt.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// askedMember is a member of a cluster to which member 9 was added.
type askedMember struct {
	scripted
	listErr, peersErr error
	peers             map[types.ID]etcdclient.Contact
	leader            types.ID
}

func (s *askedMember) LocalList(context.Context) (etcdclient.List, error) {
	return etcdclient.List{ClusterID: 5, Members: []etcdclient.Member{{ID: 1, Name: "a", ClientURLs: []string{"http://a:2379"}}, {ID: 9}}}, nil
}

func (s *askedMember) List(ctx context.Context) (etcdclient.List, error) {
	l, _ := s.LocalList(ctx) // it gives none
	return l, s.listErr
}

func (s *askedMember) Status(context.Context, string) (etcdclient.Status, error) {
	return etcdclient.Status{Version: "3.7.1", MemberID: 1, Leader: s.leader, Applied: 10}, nil
}

func (s *askedMember) Peers(context.Context, string) (map[types.ID]etcdclient.Contact, error) {
	return s.peers, s.peersErr
}
func (*askedMember) Close() error { return nil }

// TestRescueAsks: a place is taken only if the members say that they have no quorum, and that
// none was ever connected to the member whose place it is. A failed call says neither.
func TestRescueAsks(t *testing.T) {
	t.Parallel()
	noQuorum := &etcdclient.Error{Reason: etcdclient.NoQuorum, What: "list", Err: errors.New("etcdserver: request timed out")}
	cut := &etcdclient.Error{Reason: etcdclient.Unreachable, What: "list", Err: errors.New("connection refused")}
	late := &etcdclient.Error{Reason: etcdclient.Unreachable, What: "list", Err: context.DeadlineExceeded}
	for name, tt := range map[string]struct {
		s      askedMember
		quorum bool
		unseen bool
		peers  bool
	}{
		"no quorum":              {askedMember{listErr: noQuorum}, false, true, true},
		"no answer in time":      {askedMember{listErr: late}, false, true, true},
		"a quorum":               {askedMember{leader: 1}, true, true, true},
		"the connection is cut":  {askedMember{listErr: cut}, true, true, true},
		"there is a leader":      {askedMember{listErr: noQuorum, leader: 1}, true, true, true},
		"it was connected":       {askedMember{listErr: noQuorum, peers: map[types.ID]etcdclient.Contact{9: {Connected: false}}}, false, false, true},
		"it is connected":        {askedMember{listErr: noQuorum, peers: map[types.ID]etcdclient.Contact{9: {Connected: true}}}, false, false, true},
		"another one is":         {askedMember{listErr: noQuorum, peers: map[types.ID]etcdclient.Contact{8: {Connected: true}}}, false, true, true},
		"that is not to be read": {askedMember{listErr: noQuorum, peersErr: cut}, false, true, false},
	} {
		cfg := Rescue{Config: Config{Log: zap.NewNop(), Admit: func([]string, barrier.DialFunc) (Cluster, error) { return &tt.s, nil }}, As: 9, Endpoints: []string{"http://a:2379"}}
		seat := Seat{Empty: true}
		if _, _, err := cfg.ask(t.Context(), &seat); err != nil {
			t.Fatal(err)
		}
		if seat.Quorum != tt.quorum || seat.Unseen != tt.unseen || seat.Peers != tt.peers {
			t.Errorf("%s: %+v", name, seat)
		}
		holds := !slices.ContainsFunc(seat.Conditions(), func(c Condition) bool { return !c.OK })
		if want := !tt.quorum && tt.unseen && tt.peers; holds != want {
			t.Errorf("%s: the seat is taken: %v; %+v", name, holds, seat.Conditions())
		}
	}
}

// givers is a running cluster in which each endpoint sends a different snapshot.
type givers struct {
	*fakeCluster
	at     string
	images map[string][]byte
	older  []byte // if set, the very first stream has this
	slow   bool   // a stream takes 1.4 s
	asked  *[]string
}

func (g givers) Snapshot(ctx context.Context) (io.ReadCloser, error) {
	*g.asked = append(*g.asked, g.at)
	if g.slow {
		return io.NopCloser(&dripping{ctx, bytes.NewReader(g.images[g.at]), 20}), nil
	}
	if g.older != nil && len(*g.asked) == 1 {
		return io.NopCloser(bytes.NewReader(g.older)), nil
	}
	return io.NopCloser(bytes.NewReader(g.images[g.at])), nil
}

// TestFeedThrowsAway: a database that is incomplete, or has one changed byte, is deleted, and another
// member is asked. If all members send such a database, the seed stays as it was. A database that
// does not have the new member yet is read again from the same member. --timeout ends no read that makes progress.
func TestFeedThrowsAway(t *testing.T) {
	t.Parallel()
	changed := func(data []byte) []byte {
		b := slices.Clone(data)
		b[len(b)/2] ^= 1
		return b
	}
	cut := func(data []byte) []byte { return data[:len(data)/2+100] }
	whole := func(data []byte) []byte { return data }
	for _, tt := range []struct {
		name          string
		first, second func([]byte) []byte
		asked         []string
		lags          bool
	}{
		{"one byte changed", changed, whole, []string{"m2", "m3"}, false},
		{"cut", cut, whole, []string{"m2", "m3"}, false},
		{"all of them", cut, changed, []string{"m2", "m3", "m1"}, false},
		{"from before the add", whole, whole, []string{"m2", "m2"}, true},
		{"slow", whole, whole, []string{"m2"}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := newLab(t, 4).nodes(t)[3]
			spec := n.spec()
			spec.DataDir, spec.Self = t.TempDir(), "m1"
			spec.Members[3].IsLearner = true
			source, err := seed.New(spec)
			must(t, err)
			must(t, source.Apply(t.Context(), zap.NewNop()))
			data := readWhole(t, spec.DataDir)
			joined := seed.Joined{ClusterID: source.ClusterID, Members: source.Members}
			f := newFakeCluster()
			f.list = etcdclient.List{ClusterID: source.ClusterID, Members: source.Members}
			g := givers{fakeCluster: f, images: map[string][]byte{}, asked: new([]string), slow: tt.name == "slow"}
			if tt.lags {
				g.older = image(t)
			}
			for _, m := range source.Members {
				if m.Name == "m4" {
					joined.Self = m
					continue
				}
				applied := map[string]uint64{"m1": 4, "m2": 6, "m3": 5}[m.Name]
				f.status[m.ID] = etcdclient.Status{MemberID: m.ID, Version: "3.7.1", Term: 1, Applied: applied, Committed: 4}
				g.images[clientURL(m.Name)] = map[string][]byte{"m1": tt.second(data), "m2": tt.first(data), "m3": tt.second(data)}[m.Name]
			}
			for id, s := range f.status {
				s.Leader = source.MemberID
				f.status[id] = s
			}
			plan, err := seed.NewJoiner(n.spec(), joined)
			must(t, err)
			must(t, plan.Apply(t.Context(), zap.NewNop()))

			a := newAgent(n.config(t, func(c *Config) {
				c.Admit = func(at []string, _ barrier.DialFunc) (Cluster, error) {
					at1 := g
					at1.at = at[0]
					return at1, nil
				}
			}))
			a.watcher = &recordWatcher{}
			must(t, a.inspectDisk())
			a.cluster.link, a.cluster.list = g, f.list
			if g.slow {
				a.Timeout = time.Second
			}
			ctx, cancel := sleep.WithTimeout(t.Context(), a.Timeout)
			must(t, a.feed(ctx))
			ctx, cancel = a.extended(ctx, cancel)
			defer cancel()
			must(t, ctx.Err())
			var names []string
			for _, url := range *g.asked {
				names = append(names, strings.TrimPrefix(strings.TrimSuffix(url, ".example.org:2379"), "http://"))
			}
			if !slices.Equal(names, tt.asked) {
				t.Errorf("asked %v, want %v", names, tt.asked)
			}
			s := n.state(t)
			if want := tt.name != "all of them"; s.Fed != want || s.MemberID != joined.Self.ID || len(s.Staged)+len(s.Leftovers) > 0 {
				t.Errorf("%+v", s)
			}
		})
	}
}

// readWhole reads a snapshot of the database in a data directory.
func readWhole(t *testing.T, dir string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, "member", "snap", "db"))
	must(t, err)
	sum := sha256.Sum256(data)
	return append(data, sum[:]...)
}

// TestNotFed: the leader sends everything if that is little, or if the seed cannot be replaced.
func TestNotFed(t *testing.T) {
	a, f, _ := consulting(t)
	a.cluster.link, a.cluster.list = f, f.list
	for _, tt := range []struct {
		name           string
		entries        uint64
		size, revision int64
		short          bool
	}{
		{"a few small entries", 10, 20 << 10, 3, true},
		{"many entries", maxTail, 20 << 10, 3, false},
		{"large entries", 10, shortDB, 3, false},
		{"restored", 10, 20 << 10, 1e9, false},
	} {
		f.set(1, func(s *etcdclient.Status) { s.Committed, s.DBSize, s.Revision = tt.entries, tt.size, tt.revision })
		if a.hasShortLog(t.Context()) != tt.short {
			t.Errorf("%s: a short log is %t", tt.name, !tt.short)
		}
	}
	a.Etcd.WALDir = t.TempDir()
	if _, err := a.readSomeDatabase(t.Context(), func() {}); !errors.As(err, new(NoGiverError)) || !strings.Contains(err.Error(), "separate wal-dir") {
		t.Errorf("with a wal-dir: %v", err)
	}
}
