package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/barrier"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/phrase"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/repair"
	"github.com/etcdinit/etcdinit/internal/shell"
	snapshots "github.com/etcdinit/etcdinit/internal/snapshot"
	"github.com/etcdinit/etcdinit/seed"
)

// Reborn has the settings of a rebirth: the cluster has lost its quorum for good, and the
// newest data that are left become the start of a new cluster, on all members.
//
// A node's data directory goes through these states. After a run that was killed, the same
// command continues from the state that it finds:
//
//	old data    new birth, beside them    what it means                    a plain init there
//	there       nothing, or a disk ID     nothing is bound                 keeps the old data
//	there       pending                   bound to a roster of disks       refuses (42)
//	there       released                  every disk of it is bound        refuses (42)
//	aside       released                  between the renames              refuses (42)
//	aside       in their place            complete                         keeps the new data
//
// The new birth has its own cluster ID, and is released only when each disk of the roster is
// bound. Old data are moved only after that. So each disk serves the old cluster or the new
// one, and the two can never both have a quorum.
type Reborn struct {
	Config
	// Of is the lost cluster; 0 for a run that only lists the data of each member.
	Of types.ID
	// AtLeast is the end of the newest log (term and index) that the operator has seen: data that
	// are older are refused, because a disk is missing that was there. Zero: not given.
	AtLeast seed.Past
	// EtcdPath is the etcd that opens a copy of the newest data.
	EtcdPath string
	// Bump is added to the latest revision, and everything before it is marked as compacted.
	Bump uint64
	// Said is called with the data of each member, before anything is written.
	Said func(Remains)
}

// Remains says what is left of a cluster.
type Remains struct {
	Members []Remain `json:"members"`
	// Newest is the member whose data are used; "" if no member has any, or if there are data
	// of several clusters.
	Newest string `json:"newest,omitempty"`
	// Voters is the number of voters that the cluster had, and Found how many of their disks
	// are here.
	Voters int `json:"voters"`
	Found  int `json:"found"`
	// Whole: each acknowledged write is on at least one of these disks, so the newest has it.
	Whole bool `json:"whole"`
}

// Remain says what one member has.
type Remain struct {
	Name      string `json:"name"`
	ClusterID string `json:"clusterID,omitempty"` // "": its disk is empty
	Term      uint64 `json:"term,omitempty"`
	Index     uint64 `json:"index,omitempty"`
	Learner   bool   `json:"learner,omitempty"`
	Unknown   string `json:"unknown,omitempty"` // why that is unknown
}

// rebirth is what a run knows about the old data beside which it makes a new birth.
type rebirth struct {
	Reborn
	dataDir, walDir string // of the old data
	here            *seed.Past
	past            barrier.Past  // what the other members get to know
	members         []seed.Member // of the old cluster, according to this disk
	version         string        // of the etcd that this disk's data belong to
	chosen          bool
	newest          seed.Past
	// Runs that only look end as soon as they can: their answers are kept.
	said  map[string]keeper
	heard map[string]bool
}

// Rebirth starts a cluster that has lost most of its disks again, with the newest data that
// are left. It runs on all nodes.
func Rebirth(ctx context.Context, r Reborn) (*Result, error) {
	state, err := seed.Inspect(r.Etcd.DataDir, r.Etcd.WALDir)
	if err != nil {
		return nil, err
	}
	b := &rebirth{Reborn: r, dataDir: r.Etcd.DataDir, walDir: r.Etcd.WALDir, said: map[string]keeper{}, heard: map[string]bool{}}
	within, wal, err := seed.RebirthDirs(b.dataDir, b.walDir)
	if err != nil {
		return nil, err
	}
	switch done := rebornFrom(state); {
	case state.Rebirth != "":
		if settled, err := b.goOn(state, within, wal); settled || err != nil {
			return b.result(err)
		}
	case done != nil && done.Of.ClusterID == r.Of:
		_, err = seed.Clean(b.dataDir, b.walDir)
		return b.result(err)
	default:
		if err = b.readPast(state); err != nil {
			return nil, err
		}
	}
	etcd := *r.Etcd
	etcd.DataDir, etcd.WALDir, etcd.InitialClusterState = within, wal, ""
	cfg := r.Config
	cfg.Etcd, cfg.rebirth, cfg.IfRunning, cfg.Quorum, cfg.Without = &etcd, b, decision.Refuse, QuorumAll, nil
	cfg.Restore = &Restore{Snapshot: seed.Snapshot{Name: "the newest data of the lost cluster"}, Bump: r.Bump}
	if _, err = Init(ctx, cfg, false); err != nil || r.Of == 0 {
		return nil, err
	}
	return b.result(nil)
}

func rebornFrom(s *seed.State) *seed.Rebirth {
	if s.Record == nil || s.Record.Restored == nil {
		return nil
	}
	return s.Record.Restored.Rebirth
}

// goOn continues a rebirth that is bound here. If it is released, only the renames are left.
func (b *rebirth) goOn(old *seed.State, within, wal string) (settled bool, err error) {
	if b.Of == 0 {
		return false, &exit.Error{Status: exit.Unsafe, Reason: "rebirth-unfinished", Msg: "a new cluster is bound to " + b.dataDir + " already, but does not have its final place yet: run this without --dry-run, on every node"}
	}
	state, err := seed.Inspect(within, wal)
	if err != nil {
		return false, err
	}
	if state.Kind == seed.Empty { // killed between the database and the log, which is in a separate wal-dir
		if _, err = seed.Clean(within, wal); err == nil {
			state, err = seed.Inspect(within, wal)
		}
		if err != nil || state.Kind == seed.Empty {
			return false, errors.Join(err, b.readPast(old))
		}
	}
	made := rebornFrom(state)
	if made != nil && made.Of.ClusterID != b.Of {
		return false, &exit.Error{Status: exit.Foreign, Reason: "another-cluster", Msg: fmt.Sprintf("%s is bound to a rebirth of cluster %s, not of %s; nothing was changed", b.dataDir, made.Of.ClusterID, b.Of)}
	}
	if state.Kind != seed.Valid || !state.Pending || made == nil {
		return true, b.settle()
	}
	b.newest, b.chosen = made.Of, true
	return false, b.readPast(old)
}

// readPast reads what the data directory has, for the answers to the other members.
func (b *rebirth) readPast(state *seed.State) (err error) {
	if err = Sound(state); err != nil {
		return err
	}
	if b.Of != 0 {
		b.past.Of = b.Of.String()
	}
	if state.Kind == seed.Empty {
		return nil
	}
	if state.Pending {
		return &exit.Error{Status: exit.Foreign, Reason: "pending", Msg: state.DataDir + " holds a seed that was never released: it has no data; move it aside, then this node counts as one without data"}
	}
	if b.Of != 0 && state.ClusterID != b.Of {
		return &exit.Error{Status: exit.Foreign, Reason: "another-cluster", Msg: fmt.Sprintf("%s holds the data of cluster %s, not of %s; nothing was changed: --dry-run, on all nodes, shows which cluster is there", state.DataDir, state.ClusterID, b.Of)}
	}
	if b.here, err = seed.PastOf(state); err != nil {
		return err
	}
	b.past.ClusterID, b.past.MemberID = b.here.ClusterID.String(), b.here.MemberID.String()
	b.past.Term, b.past.Index, b.past.Learner = b.here.Term, b.here.Index, state.Self != nil && state.Self.IsLearner
	b.members, b.version = state.Members, state.Version
	for _, m := range state.Members {
		if !m.IsLearner {
			b.past.Voters = append(b.past.Voters, m.ID.String())
		}
	}
	return nil
}

// settle replaces the old data by the new birth.
func (b *rebirth) settle() error {
	_, err := seed.Settle(b.dataDir, b.walDir, b.Log)
	changed, ok := errors.AsType[*seed.Error](err)
	if !ok || changed.Kind != seed.Foreign {
		return err
	}
	const suffix = "came-late"
	e := &exit.Error{
		Status: exit.Foreign, Reason: "changed-since-rebirth",
		Msg: changed.Error() + "; the new cluster has started without them: mount the right volume and run this again, or give these data up for the new cluster: stop etcd, move them aside, and let this node join",
	}
	within, wal, err := seed.RebirthDirs(b.dataDir, b.walDir)
	if err != nil {
		return errors.Join(e, err)
	}
	state, err := seed.Inspect(b.dataDir, b.walDir)
	if err != nil {
		return errors.Join(e, err)
	}
	to := repair.AsidePath(state, suffix) + "/"
	e.Commands = append(repair.MoveAside(state, b.walDir, suffix), "mv "+shell.Word(filepath.Dir(within))+" "+shell.Word(to))
	if b.walDir != "" {
		e.Commands = append(e.Commands, "mv "+shell.Word(wal)+" "+shell.Word(to+"rebirth-wal"))
	}
	return e
}

// result says what is in the data directory now.
func (b *rebirth) result(err error) (*Result, error) {
	if err != nil || b.Of == 0 {
		return nil, err
	}
	s, err := seed.Inspect(b.dataDir, b.walDir)
	if err != nil {
		return nil, err
	}
	if err = Startable(s); err != nil {
		return nil, err
	}
	return &Result{
		Action: Seeded, DataDir: s.DataDir, WALDir: b.walDir, ClusterID: s.ClusterID.String(), MemberID: s.MemberID.String(), Name: s.Self.Name, Members: s.Members,
		Restored: s.Record.Restored, Message: fmt.Sprintf("%s has %s of the new cluster %s, with the data of cluster %s", s.DataDir, phrase.Member(s.Self.Name, s.MemberID), s.ClusterID, b.Of),
	}, nil
}

// snapshot opens the snapshot of this node's data for the other members.
func (b *rebirth) snapshot() (*os.File, error) {
	if b.here == nil {
		return nil, os.ErrNotExist
	}
	return os.Open(seed.RebirthSnapshot(b.dataDir, *b.here))
}

// told reports whether a peer has said what its disk has, and means the same cluster.
func (b *rebirth) told(p *barrier.PeerView, members []barrier.Member) bool {
	a := &p.Last.Answer
	return p.Last.Kind == barrier.Agent && p.Now != barrier.Astray && a.Past != nil && (b.Of == 0 || a.Past.Of == b.past.Of) && sameMembers(a.Members, members)
}

func sameMembers(a, b []barrier.Member) bool {
	return slices.EqualFunc(a, b, func(x, y barrier.Member) bool { return x.ID == y.ID && x.Name == y.Name })
}

// untold says why this agent keeps the others from choosing the newest data; "" if it does
// not.
func (a *agent) untold(p *barrier.PeerView) string {
	b := a.rebirth
	if b == nil || b.chosen || p.Last.Kind != barrier.Agent || p.Now == barrier.Astray {
		return ""
	}
	past, name := p.Last.Answer.Past, p.Member.Name
	switch {
	case past == nil:
		return name + " runs etcdinit without rescue --rebirth (" + p.Last.URL + "): run the same command there"
	case !sameMembers(p.Last.Answer.Members, a.view.Plan.Members):
		return name + " plans another cluster: " + a.planDiff(p.Last.Answer.Members)
	case b.Of != 0 && past.Of == "":
		return name + " only checks (--dry-run at " + p.Last.URL + ")"
	case b.Of != 0 && past.Of != b.past.Of:
		return fmt.Sprintf("%s brings back cluster %s, this node %s", name, past.Of, b.past.Of)
	}
	return name + " has said what data it has, but has not called this node yet"
}

// outdated reports whether a member says that it has newer data than the chosen ones. The lost cluster was
// started once more while this run was waiting.
func (a *agent) outdated() bool {
	b := a.rebirth
	return b != nil && b.chosen && slices.ContainsFunc(a.view.Peers, func(p barrier.PeerView) bool {
		past := p.Last.Answer.Past
		return b.told(&p, a.view.Plan.Members) && seed.Past{Term: past.Term, Index: past.Index}.Newer(seed.Past{Term: b.newest.Term, Index: b.newest.Index})
	})
}

// chooseAgain forgets which data were chosen. From then on no member agrees to them.
func (a *agent) chooseAgain(why string) error {
	a.Log.Warn(why+"; choosing again", zap.Stringer("chosen", &a.rebirth.newest))
	a.rebirth.chosen, a.staged = false, nil
	plan, err := a.planFor(*a.found)
	if err != nil {
		return err
	}
	a.plan, a.asked = plan, false
	a.barrier.Replan(barrierPlan(plan))
	return nil
}

// choose finds the newest data, once all members have said what they have.
func (a *agent) choose(ctx context.Context, out decision.Outcome) (ready bool, err error) {
	b := a.rebirth
	switch {
	case a.outdated():
		return false, a.chooseAgain("a member has newer data than the chosen ones: the old cluster has run meanwhile")
	case b.chosen:
		return true, nil
	}
	if out.Peers = a.collectPasts(); len(out.Peers) > 0 {
		return false, a.wait(ctx, out)
	}
	if err = a.noneElsewhere(ctx); err != nil {
		return false, err
	}
	remains, newest := a.remains()
	b.Said(remains)
	if newest != nil && !newest.votes() && !newest.past.Learner {
		return false, &exit.Error{Status: exit.Unsafe, Reason: "only-removed", Msg: fmt.Sprintf("the newest data that are left are those of %s, which was removed from cluster %s, and no etcd starts from them; nothing was changed: bring back the disk of a member that was not removed, or restore a snapshot; without these data (move them aside on %s), the next newest are used",
			newest.name, newest.past.ClusterID, newest.name)}
	}
	if b.Of == 0 {
		a.dry, a.dryAction = true, WouldSeed
		return false, nil
	}
	if newest == nil {
		return false, &exit.Error{Status: exit.Unsafe, Reason: "nothing-left", Msg: fmt.Sprintf("no member has data of cluster %s; nothing was changed: is a volume not mounted? If all are lost, restore a snapshot (init --restore-snapshot)", b.Of)}
	}
	past := newest.past
	id, err := types.IDFromString(past.MemberID)
	if err != nil {
		return false, err
	}
	found := seed.Past{ClusterID: b.Of, MemberID: id, Term: past.Term, Index: past.Index}
	if b.AtLeast.Newer(found) {
		return false, &exit.Error{Status: exit.Unsafe, Reason: "newest-missing", Msg: fmt.Sprintf("the newest data that are left, of %s, go to entry %d of term %d, and --at-least says entry %d of term %d: a disk that was there is missing; nothing was changed: mount its volume, or check with --dry-run what is left",
			newest.name, found.Index, found.Term, b.AtLeast.Index, b.AtLeast.Term)}
	}
	b.newest, b.chosen = found, true
	a.restoreFrom(ctx, newest)
	return true, nil
}

// collectPasts keeps what each member has said about its data, and returns those that have not said it
// yet.
func (a *agent) collectPasts() (silent []barrier.PeerView) {
	b := a.rebirth
	for i := range a.view.Peers {
		p := &a.view.Peers[i]
		id := p.Member.ID
		if b.told(p, a.view.Plan.Members) {
			b.said[id] = keeper{id, p.Member.Name, p.Last.URL, *p.Last.Answer.Past}
		} else if b.Of != 0 {
			delete(b.said, id)
		}
		b.heard[id] = b.heard[id] || p.Answered
		// a run that only looks stays until the others have its answer
		if _, said := b.said[id]; !said || b.Of == 0 && !b.heard[id] {
			silent = append(silent, *p)
		}
	}
	return silent
}

// restoreFrom makes the newest data the snapshot of the new cluster.
func (a *agent) restoreFrom(ctx context.Context, newest *keeper) {
	s := &a.Restore.Snapshot
	s.Name = fmt.Sprintf("the data of %s, %s", newest.name, &a.rebirth.newest)
	if newest.url == "" {
		s.Open = a.openOwn
		return
	}
	source := snapshots.At(s.Name, strings.TrimSuffix(newest.url, "/")+barrier.ContentPath, a.barrier.Transport(hosturl.Host(newest.url)))
	source.OnRetry = func(err error) error {
		a.tellWait(ctx, progress.Interval, progress.Wait{For: s.Name, Cause: newest.name + " is opening them: " + err.Error()})
		return a.stillThere(ctx, newest)
	}
	s.Open = source.Open
}

// keeper is a member that has data.
type keeper struct {
	id, name, url string // url: "" for this node
	past          barrier.Past
}

// errMoved means that the data that are being read will never arrive.
var errMoved = errors.New("the member with the chosen data has lost them, or they were moved aside")

// stillThere asks the member whose data were chosen. If it runs again without them, it waits for
// the others to choose, too.
func (a *agent) stillThere(ctx context.Context, k *keeper) error {
	view := a.barrier.Round(ctx)
	for i := range view.Peers {
		p := &view.Peers[i]
		if p.Member.ID != k.id || !a.rebirth.told(p, view.Plan.Members) {
			continue
		}
		if now := p.Last.Answer.Past; now.ClusterID != k.past.ClusterID || now.MemberID != k.past.MemberID || now.Term != k.past.Term || now.Index != k.past.Index {
			return errMoved
		}
	}
	return nil
}

// remains is what all members have said, and which data are the newest.
func (a *agent) remains() (Remains, *keeper) {
	b := a.rebirth
	all := []keeper{{name: a.plan.Self.Name, past: b.past}}
	var r Remains
	for i := range a.view.Peers {
		p := &a.view.Peers[i]
		k, said := b.said[p.Member.ID]
		if !said {
			r.Members = append(r.Members, Remain{Name: p.Member.Name, Unknown: a.words(p)})
			continue
		}
		all = append(all, k)
	}
	var newest *keeper
	clusters, here := map[string]bool{}, map[string]bool{}
	for i := range all {
		s := &all[i]
		r.Members = append(r.Members, Remain{Name: s.name, ClusterID: s.past.ClusterID, Term: s.past.Term, Index: s.past.Index, Learner: s.past.Learner})
		if s.past.ClusterID == "" {
			continue
		}
		clusters[s.past.ClusterID] = true
		here[s.past.MemberID] = true // a copy of a disk does not count twice
		if newest == nil || s.newer(newest) {
			newest = s
		}
	}
	slices.SortFunc(r.Members, func(x, y Remain) int { return strings.Compare(x.Name, y.Name) })
	if len(clusters) != 1 {
		return r, nil
	}
	r.Newest, r.Voters = newest.name, len(newest.past.Voters)
	for _, id := range newest.past.Voters { // the disk of a removed member does not count
		if here[id] {
			r.Found++
		}
	}
	r.Whole = r.Found > r.Voters-(r.Voters/2+1) // any quorum has one of them
	return r, newest
}

// votes reports whether the member is a voter of the lost cluster: no learner, and not removed.
func (s *keeper) votes() bool { return slices.Contains(s.past.Voters, s.past.MemberID) }

// newer is raft's order. If two are equal, all nodes choose the same one: a voter, if there is
// one.
func (s *keeper) newer(than *keeper) bool {
	x, y := seed.Past{Term: s.past.Term, Index: s.past.Index}, seed.Past{Term: than.past.Term, Index: than.past.Index}
	if x != y {
		return x.Newer(y)
	}
	if s.votes() != than.votes() {
		return s.votes()
	}
	return s.name < than.name
}

// untoldInTime is the error if not all members have said in time what they have.
func (a *agent) untoldInTime(ctx context.Context) error {
	remains, _ := a.remains()
	a.rebirth.Said(remains)
	var missing []string
	for _, m := range remains.Members {
		if m.Unknown != "" {
			missing = append(missing, m.Unknown)
		}
	}
	return &exit.Error{Status: exit.Disagree, Reason: "peers-disagree", Msg: context.Cause(ctx).Error() + ": not all members have said what data they have: " + strings.Join(missing, "; ") + "; nothing was changed: run the same command on all nodes"}
}

// noneElsewhere refuses if a member of the old cluster still runs that is no longer in the
// records: it may be part of a quorum.
func (a *agent) noneElsewhere(ctx context.Context) error {
	plan := barrier.Plan{Digest: "members that are not in the records", Self: a.plan.MemberID.String()}
	for _, m := range a.rebirth.members {
		if !slices.ContainsFunc(a.plan.Members, func(now seed.Member) bool { return now.ID == m.ID || hosturl.Same(now.PeerURLs, m.PeerURLs) }) {
			plan.Members = append(plan.Members, barrier.Member{ID: m.ID.String(), Name: m.Name, PeerURLs: m.PeerURLs})
		}
	}
	if len(plan.Members) == 0 {
		return nil
	}
	b, err := barrier.New(barrier.Config{Start: barrier.Start{Plan: plan, State: barrier.Waiting}, TLS: a.peerTLS(), Clock: a.clock, Log: a.Log})
	if err != nil {
		return settings("peer-tls", "cannot ask the old cluster's members", err)
	}
	defer b.Close()
	view := b.Round(ctx)
	for i := range view.Peers {
		p := &view.Peers[i]
		if p.Now.Etcd() {
			e := a.etcdRuns(decision.Outcome{Peers: []barrier.PeerView{*p}})
			e.Status = exit.Unsafe
			return e
		}
		a.warn(p.Member.Name + " (" + strings.Join(p.Member.PeerURLs, ",") + ") was a member of the old cluster and is not in the records: it is unknown what its disk has")
	}
	return nil
}

// etcdRuns is the refusal of a rebirth while an etcd runs.
func (a *agent) etcdRuns(out decision.Outcome) *exit.Error {
	peers := a.runningPeers(out)
	b, last := a.rebirth, &peers[0].Last
	e := &exit.Error{Reason: "etcd-runs", Msg: fmt.Sprintf("not starting a new cluster from the data that are left: an etcd of cluster %s runs at %s; nothing was changed; ", last.ClusterID, at(peers))}
	if b.Of == 0 || last.ClusterID == b.past.Of {
		e.Msg += "stop etcd on every node first, so that nothing is written while the members compare what they have"
		return e
	}
	e.Msg += "that is not the lost cluster: if it is the new one, " + b.dataDir + " came too late for it: move " + filepath.Join(b.dataDir, "member") + " aside, and let this node join (init --if-running=join)"
	return e
}

// openOwn makes a snapshot of this node's data, if no earlier run has.
func (a *agent) openOwn(ctx context.Context) (io.ReadCloser, int64, time.Time, error) {
	b := a.rebirth
	f, err := b.snapshot()
	if errors.Is(err, os.ErrNotExist) {
		if err = b.reopen(ctx); err == nil {
			f, err = b.snapshot()
		}
	}
	if err != nil {
		return nil, 0, time.Time{}, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, 0, time.Time{}, errors.Join(err, f.Close())
	}
	return f, info.Size(), info.ModTime(), nil
}

// reopen lets a real etcd apply the whole log, on a copy.
func (b *rebirth) reopen(ctx context.Context) (err error) {
	if etcdconf.Older(b.EtcdVersion, b.version) {
		have, _ := etcdconf.Minor(b.version)
		return &exit.Error{Status: exit.Config, Reason: "etcd-version", Msg: fmt.Sprintf("the newest data are here and belong to etcd 3.%d, and %s is etcd %s, which cannot read newer data: --etcd must be an etcd 3.%d", have, b.EtcdPath, b.EtcdVersion, have)}
	}
	began := time.Now()
	c, err := seed.NewCopy(ctx, b.dataDir, b.walDir, *b.here, b.past.Learner)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Remove()) }()
	err = forced(ctx, b.EtcdPath, b.EtcdVersion, c.Dir, b.here.Index)
	if early, ok := errors.AsType[*earlyError](err); ok {
		err = b.explained(early)
	}
	if err != nil {
		return err
	}
	path, err := c.Snapshot()
	if err != nil {
		return err
	}
	b.Log.Info("the newest data are here: etcd has applied the log to its end on a copy", zap.String("snapshot", path), zap.Uint64("index", b.here.Index), zap.Duration("took", time.Since(began).Round(time.Millisecond)))
	return nil
}

// explained says why etcd did not apply the whole log. The data are given up only if they are
// proven to be damaged: they are the newest, and perhaps only the program is wrong.
func (b *rebirth) explained(e *earlyError) error {
	const what = "etcd has not opened a copy of this node's data, which are the newest; nothing was changed; "
	switch {
	case e.taken:
		return &exit.Error{Status: exit.Disagree, Reason: "port-taken", Msg: what + "another program has taken its port (" + e.peer + ") meanwhile: run this again", Err: e}
	case e.killed():
		return &exit.Error{Status: exit.Write, Reason: "etcd-killed", Msg: what + "it was killed, perhaps because there was not enough memory: run this again", Err: e}
	}
	_, err := seed.Verify(b.dataDir, b.walDir, true)
	switch {
	case exit.IsSeed(err, seed.Damaged):
		return &exit.Error{Status: exit.Damaged, Reason: "data-unreadable", Msg: what + "if they cannot be repaired, move them aside, then the next newest data are used: " + e.said, Err: err}
	case err != nil:
		return err
	}
	ran := "the etcd that ran here"
	if b.version != "" {
		ran += " (data of " + b.version + ")"
	}
	return &exit.Error{Status: exit.Config, Reason: "etcd-failed", Msg: what + "no damage was found in them, so keep them, and check that " + b.EtcdPath + " (--etcd) is " + ran + ": " + e.said, Err: e}
}
