package seed

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/roster"
	"github.com/etcdinit/etcdinit/seed/internal/raftlog"
	"github.com/etcdinit/etcdinit/seed/internal/regular"
	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

// Names below .etcdinit-disk/<disk ID>/.
const (
	diskFile  = "disk"
	boundWAL  = "wal" // in a separate wal-dir
	diskLimit = 1 << 16
)

// diskText is the file that gives a directory its disk ID.
type diskText struct {
	Version int    `json:"version"`
	DiskID  DiskID `json:"diskID"`
	WALDir  string `json:"walDir,omitempty"` // if it is separate
}

// token is what .etcdinit-disk has on one side: in the data-dir, or in a separate wal-dir.
type token struct {
	side string // the directory that has it
	// there: .etcdinit-disk is a directory.
	there bool
	ids   []DiskID // the directories in it that are named by an ID
	whole bool     // there is exactly one, and its file has the same ID
	bound bool     // a seed was moved into one of them
	odd   bool     // it has files that this program does not know
}

func (t token) root() string            { return filepath.Join(t.side, diskDir) }
func (t token) path(id DiskID) string   { return filepath.Join(t.root(), string(id)) }
func (t token) member(id DiskID) string { return filepath.Join(t.path(id), memberDir) }
func (t token) wal(id DiskID) string    { return filepath.Join(t.path(id), boundWAL) }

// tokens are both sides; wal is the zero value without a separate wal-dir.
type tokens struct {
	data, wal token
	separate  bool
}

func (t *tokens) sides() []*token {
	if t.separate {
		return []*token{&t.wal, &t.data}
	}
	return []*token{&t.data}
}

// same is the complete ID that all sides have; "" if there is none.
func (t *tokens) same() DiskID {
	if !t.data.whole || t.separate && (!t.wal.whole || t.wal.ids[0] != t.data.ids[0]) {
		return ""
	}
	return t.data.ids[0]
}

func (t *tokens) bound() bool { return t.data.bound || t.wal.bound }

// paths lists the existing .etcdinit-disk directories, except those without files of ours.
func (t *tokens) paths() (list []string) {
	for _, side := range t.sides() {
		if side.there && (len(side.ids) > 0 || !side.odd) {
			list = append(list, side.root())
		}
	}
	return list
}

func readTokens(dirs layout) (t tokens, err error) {
	t.separate = dirs.separate
	if t.data, err = readToken(dirs.data, dirs.separate); err != nil || !dirs.separate {
		return t, err
	}
	t.wal, err = readToken(dirs.wal, true)
	return t, err
}

func readToken(side string, separate bool) (token, error) {
	t := token{side: side}
	if info, err := os.Lstat(t.root()); err != nil || !info.IsDir() {
		t.odd = err == nil
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
			err = nil
		}
		return t, err
	}
	t.there = true
	entries, err := os.ReadDir(t.root())
	if errors.Is(err, fs.ErrNotExist) { // removed just now
		return token{side: side}, nil
	}
	if err != nil {
		return t, err
	}
	for _, entry := range entries {
		id := DiskID(entry.Name())
		if !entry.IsDir() || !id.Valid() {
			t.odd = true
			continue
		}
		t.ids = append(t.ids, id)
		inner, rerr := os.ReadDir(t.path(id))
		if rerr != nil && !errors.Is(rerr, fs.ErrNotExist) {
			return t, rerr
		}
		for _, e := range inner {
			switch e.Name() {
			case diskFile:
			case memberDir, boundWAL:
				t.bound = true
			default:
				t.odd = true
			}
		}
	}
	if len(t.ids) == 1 && !t.odd {
		t.whole, err = isWhole(filepath.Join(t.path(t.ids[0]), diskFile), t.ids[0], separate)
	}
	return t, err
}

// isWhole reports whether the file at path says that its directory is the disk id.
func isWhole(path string, id DiskID, separate bool) (bool, error) {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil || !info.Mode().IsRegular() || info.Size() > diskLimit {
		return false, err
	}
	data, err := regular.Read(path, diskLimit)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	text := diskText{}
	uerr := json.Unmarshal(data, &text)
	return uerr == nil && text.Version == 1 && text.DiskID == id && (text.WALDir != "") == separate, nil
}

// useUp removes every ID of one side for good, each by one rename into a staging directory, by
// its own name, so that a new ID from another run stays. From then on no rename can bind it.
func (t *token) useUp(dir *stage.Dir) error {
	if !t.there {
		return nil
	}
	for _, id := range t.ids {
		err := stage.Rename(t.path(id), dir.Path("used-"+string(id)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := stage.Sync(t.root()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Remove(t.root()); err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) { // the latter: it is not empty
		return err
	}
	return stage.Sync(t.side)
}

// sync makes the ID durable on all sides.
func (t *tokens) sync(id DiskID) error {
	for _, side := range t.sides() {
		if err := stage.SyncAll(filepath.Join(side.path(id), diskFile), side.path(id), side.root(), side.side); err != nil {
			return err
		}
		if err := stage.SyncParent(side.side); err != nil {
			return err
		}
	}
	return nil
}

// disks evaluates the .etcdinit-disk directories of an Empty directory; in a Valid one they
// are leftovers.
func (fd *found) disks(st *State) {
	t := &fd.tokens
	for _, side := range t.sides() {
		if side.odd {
			st.Foreign = append(st.Foreign, side.root())
		}
	}
	switch {
	case st.Kind == Empty && t.bound():
		st.Unfinished = true
	case st.Kind == Empty && t.same() != "" && !fd.half:
		st.DiskID = t.same()
		return
	}
	if st.Kind != Broken {
		st.Leftovers = append(st.Leftovers, t.paths()...)
	}
}

// Prepare durably gives an empty directory its disk ID, and a separate wal-dir the same
// one. If both have it already, they are only synced again. An ID that is on one side
// only, or differs, is replaced on both sides: other members may know it, so it must
// never be bound on one side alone.
func Prepare(spec Spec, log *zap.Logger) error {
	return inEmpty(spec, "preparing", log, func(a *apply) error {
		id, err := a.identify()
		if err == nil {
			a.log.Debug("prepared data directory", zap.String("dir", a.DataDir), zap.String("disk_id", string(id)))
		}
		return err
	})
}

// inEmpty does something in an empty directory under its lock, before there is a seed.
func inEmpty(spec Spec, act string, log *zap.Logger, do func(*apply) error) (err error) {
	if !stage.Supported {
		return unsupported(act + " a data directory")
	}
	dirs, err := newLayout(spec.DataDir, spec.WALDir)
	if err != nil {
		return err
	}
	a := &apply{Plan: bare(spec, dirs), log: cmp.Or(log, zap.NewNop()), act: act, bare: true}
	defer func() { err = errors.Join(err, a.end()) }()
	if err = a.prepare(); err == nil {
		err = do(a)
	}
	a.done = err == nil
	return a.explain(err)
}

// identify makes the disk ID, unless it exists.
func (a *apply) identify() (DiskID, error) {
	for tries := range 4 {
		t, err := readTokens(a.dirs)
		if err != nil {
			return "", err
		}
		if id := t.same(); id != "" && !t.bound() {
			return id, t.sync(id)
		}
		if tries == 0 {
			err = a.openStages()
		}
		if err == nil {
			err = a.replaceTokens(&t)
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return "", err
		}
	}
	return "", &Error{Kind: Changed, Msg: "another process is giving " + a.DataDir + " its disk ID at the same time"}
}

func (a *apply) openStages() (err error) {
	if err = a.space(); err != nil {
		return err
	}
	if a.data, err = stage.New(a.dirs.data); err == nil && a.dirs.separate {
		a.wal, err = stage.New(a.dirs.wal)
	}
	return err
}

// stageOf is the staging directory beside a token.
func (a *apply) stageOf(side *token) *stage.Dir {
	if side.side == a.dirs.wal {
		return a.wal
	}
	return a.data
}

// replaceTokens makes a new ID on all sides. It counts, and is durable, only when identify has
// found it on all of them.
func (a *apply) replaceTokens(t *tokens) error {
	text := diskText{Version: 1, DiskID: roster.NewDiskID()}
	if a.dirs.separate {
		text.WALDir = a.dirs.wal
	}
	data, err := json.Marshal(text)
	if err != nil {
		return err
	}
	for _, side := range t.sides() {
		if side.odd {
			return &Error{Kind: Write, Msg: side.root() + " has files that do not belong to etcdinit: move them aside"}
		}
		if err := side.useUp(a.stageOf(side)); err != nil {
			return err
		}
	}
	for _, side := range t.sides() {
		dir, name := a.stageOf(side), "new-"+string(text.DiskID)
		inner := filepath.Join(name, string(text.DiskID))
		err := dir.Mkdir(inner)
		if err == nil {
			err = dir.WriteFile(filepath.Join(inner, diskFile), string(data)+"\n")
		}
		if err == nil {
			err = dir.Finish(name, a.owner)
		}
		if err == nil {
			// On every file system, this fails for a directory that is not empty: two runs
			// never make two IDs.
			err = stage.Rename(dir.Path(name), side.root())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// unfinished completes or undoes a commit that was interrupted between its two renames. It was
// not reported to any other member. If it is undone, the disk has its ID again.
func unfinished(dirs layout, st *State, fd *found) error {
	t := &fd.tokens
	if id := t.same(); id != "" {
		if ok, err := sound(dirs, fd, id); err != nil {
			return err
		} else if ok {
			if st.Unused != "" {
				if _, err := moveAside(dirs, st.Unused); err != nil {
					return err
				}
			}
			return settleBound(dirs, t, id, fd.half)
		}
	}
	for _, side := range t.sides() {
		for _, id := range side.ids {
			for _, path := range []string{side.wal(id), side.member(id)} {
				if err := discard(side.side, path); err != nil {
					return err
				}
			}
		}
	}
	if fd.half {
		return removeHalf(dirs)
	}
	return nil
}

// sound reports whether the bound parts and those in their final place are together the
// complete seed of disk id.
func sound(dirs layout, fd *found, id DiskID) (bool, error) {
	t := &fd.tokens
	at := layout{data: t.data.path(id), wal: filepath.Join(t.data.path(id), innerWALDir), separate: dirs.separate}
	if dirs.separate {
		at.wal = t.wal.wal(id)
	}
	if fd.half {
		at.data = dirs.data
	}
	st, _, err := examine(at)
	return err == nil && st.Kind == Valid && st.Pristine && st.Record != nil && st.Record.DiskID == id, err
}

func settleBound(dirs layout, t *tokens, id DiskID, half bool) error {
	if !half {
		if err := clearSkeleton(dirs); err != nil {
			return err
		}
		if err := stage.Rename(t.data.member(id), filepath.Join(dirs.data, memberDir)); err != nil {
			return err
		}
		if err := stage.Sync(dirs.data); err != nil {
			return err
		}
	}
	if dirs.separate {
		if err := stage.Rename(filepath.Join(t.wal.wal(id), raftlog.FirstSegment), filepath.Join(dirs.wal, raftlog.FirstSegment)); err != nil {
			return err
		}
		if err := stage.Sync(dirs.wal); err != nil {
			return err
		}
	}
	if err := spend(t); err != nil || !dirs.separate {
		return err
	}
	return removeDurably(filepath.Join(dirs.data, halfFile))
}

// spend uses up the IDs of all sides, each in its own staging directory. The log's side comes
// first: while the data's ID exists, no run reports "committed".
func spend(t *tokens) error {
	// The seed in its final place is made durable first: the database, then its log.
	for _, side := range slices.Backward(t.sides()) {
		if err := stage.Sync(side.side); err != nil {
			return err
		}
	}
	for _, side := range t.sides() {
		if !side.there {
			continue
		}
		dir, err := stage.New(side.side)
		if err != nil {
			return err
		}
		if err := errors.Join(side.useUp(dir), dir.Remove()); err != nil {
			return err
		}
	}
	return nil
}

// choose decides, under the locks, what happens to existing disk IDs: one is bound, or all are
// used up.
func (a *apply) choose() error {
	id := a.tokens.same()
	switch {
	case a.born() && id == a.DiskID:
		a.disk = id
	case a.born() && a.Pending:
		return changed(a.DataDir)
	}
	return nil
}

func changed(dir string) error {
	return &Error{Kind: Changed, Msg: "the disk ID changed meanwhile in " + dir + ": run again"}
}

// check refuses a plan for another member or directory than it was made for, one whose snapshot was
// not read yet, and one from Born with a roster that does not match.
func (p *Plan) check() error {
	switch {
	case p.content == nil || p.DataDir != p.dirs.data || p.WALDir != p.dirs.wal:
		return invalid("the plan was made for another directory than %q: make a new plan with New", p.DataDir)
	case p.Self.ID != p.MemberID:
		return invalid("the plan was made for member %s, not for %s", p.Self.ID, p.MemberID)
	case p.Restored != nil && p.Restored.SHA256 == "":
		return invalid("%s was not read yet: use Stage and Restoring", p.Restored.Source)
	case p.Pending && p.kind == RecordComputed:
		return invalid("only a plan from Born can be pending: without a roster, nothing can release it")
	case !p.born():
		return nil
	}
	if a, b, shared := p.Roster.Shared(); shared {
		return invalid("members %s and %s have the same disk ID %s: they share a directory, or one is a copy", a, b, p.Roster.Disk(a))
	}
	for _, seat := range p.Roster {
		if !seat.Disk.Valid() {
			return invalid("%q is not a disk ID (of member %s)", seat.Disk, seat.Member)
		}
		if !slices.ContainsFunc(p.Members, func(m Member) bool { return m.ID.String() == seat.Member }) {
			return invalid("the roster has member %s, which is not in the plan", seat.Member)
		}
	}
	switch {
	case p.DiskID == "":
		return invalid("the roster has no disk for member %s", p.MemberID)
	case !p.Pending && len(p.Roster) != 1:
		return invalid("only the birth of a single member needs no release, this one has %d", len(p.Roster))
	}
	return nil
}

func unsupported(what string) error {
	return &Error{Kind: Write, Msg: what + " is not supported on this operating system", Err: errors.ErrUnsupported}
}
