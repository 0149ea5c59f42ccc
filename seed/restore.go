package seed

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/seed/internal/membersdb"
	"github.com/etcdinit/etcdinit/seed/internal/raftlog"
	"github.com/etcdinit/etcdinit/seed/internal/regular"
	"github.com/etcdinit/etcdinit/seed/internal/snapfile"
	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

const (
	// stagedDB and stagedInfo are the files of a staging directory with the database of a
	// snapshot. The second one is written when the first is complete and durable.
	stagedDB   = dbName
	stagedInfo = "snapshot.json"
	// rewriteRoom is the number of bytes that the members of a cluster add to a database.
	rewriteRoom = 8 << 20
)

// Snapshot is what Stage reads.
type Snapshot struct {
	// Name is the file or URL, for messages and the record.
	Name string
	// Open begins the stream. Size is its length in bytes, or -1 if unknown; modified is when
	// it was taken, or zero if unknown.
	Open func(context.Context) (r io.ReadCloser, size int64, modified time.Time, err error)
	// SHA256 is the required checksum of the whole stream, in hexadecimal; "" for any.
	SHA256 string
	// Unchecked accepts a stream without a digest at its end, or with a wrong one.
	Unchecked bool
	// Room is how many bytes the database may need, if the stream does not say it.
	Room int64
	// Over stages next to the pending seed of a joining member; otherwise the directory must be
	// empty. If the file system cannot exchange the two in one step, nothing is read, and the error
	// is errors.ErrUnsupported.
	Over bool
	// Whole keeps the database byte for byte: it is not rewritten (see Plan.Fed).
	Whole bool
	// Progress, if not nil, is called with the bytes read and the size.
	Progress func(read, size int64)
}

// Content describes a snapshot.
type Content struct {
	Source   string    `json:"source"`               // the file or URL
	Modified time.Time `json:"modified,omitzero"`    // when it was taken, according to its file or server
	SHA256   string    `json:"sha256"`               // of the database, which is the digest at the snapshot's end
	File     string    `json:"fileSHA256,omitempty"` // of the whole file, as sha256sum prints it
	Size     int64     `json:"size"`                 // of the database in bytes
	Verified bool      `json:"verified"`
	Revision int64     `json:"revision"`
	// Bump is added to the revision of the restored data, and everything before it is marked
	// as compacted.
	Bump    uint64   `json:"bump,omitempty"`
	Version string   `json:"version,omitempty"` // storage or cluster version: 3.6.0
	Members []Member `json:"members,omitempty"` // the cluster that it comes from
	Keys    int64    `json:"keys,omitempty"`    // entries, including old revisions; only from ReadSnapshot
	// Rebirth says from which data a rebirth made the snapshot; nil for a snapshot file.
	Rebirth *Rebirth `json:"rebirth,omitempty"`
	// Alarms are the active alarms in the database (CORRUPT, NOSPACE), sorted. A restored cluster
	// inherits them and rejects writes until they are disarmed.
	Alarms []string `json:"alarms,omitempty"`
}

// Staged is a complete and durable database from a snapshot, next to a data directory, until
// Apply uses it for a seed or Unstage removes it.
type Staged struct {
	Content
	// Index and Term are those of the last entry that the database has applied.
	Index, Term uint64
	dir         string
	contents    *membersdb.Contents // nil if an earlier run has staged it
}

// Stage reads a snapshot into a staging directory in the data directory of spec, in one pass:
// it hashes the data while it writes them. If an earlier run has staged a snapshot from the
// same source, it is hashed again and used; a file without a digest only if SHA256 names it.
// The error says what is wrong with the snapshot (Invalid), or what could not be written (Write).
// If the source itself fails, the error has its name and the position, and is not an *Error.
// After an error the staging directory is removed.
func Stage(ctx context.Context, spec Spec, s Snapshot, log *zap.Logger) (_ *Staged, err error) {
	dirs, err := newLayout(spec.DataDir, spec.WALDir)
	if err != nil {
		return nil, err
	}
	if s.Open == nil {
		return nil, invalid("the snapshot %q has no function Open", s.Name)
	}
	a := &apply{Plan: bare(spec, dirs), log: cmp.Or(log, zap.NewNop()), act: "staging a snapshot in", bare: true, over: s.Over}
	defer func() {
		a.done = err == nil // the directories stay, with the staged database
		err = errors.Join(err, a.end())
	}()
	if err = a.prepare(); err != nil {
		return nil, a.explain(err)
	}
	if s.Over {
		if err = stage.TryExchange(a.dirs.data); errors.Is(err, errors.ErrUnsupported) {
			return nil, fmt.Errorf("the file system of %s cannot exchange two directories in one step: %w", a.dirs.data, err)
		} else if err != nil {
			return nil, a.explain(err)
		}
	}
	if s.Whole { // the member that gives it must not begin in vain
		if err = a.makeRoom(s.Room); err != nil {
			return nil, err
		}
	}
	r, size, modified, err := s.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	if f, isFile := r.(*os.File); isFile && membersdb.InUse(f, lockWait) { // the lock ends with the file
		return nil, inUse(s.Name)
	}
	again, err := reuse(ctx, a.dirs, s, r, size, modified)
	if err != nil || again != nil {
		return again, err
	}
	if err = a.makeRoom(max(size, s.Room)); err != nil {
		return nil, err
	}
	dir, err := stage.New(a.dirs.data)
	if err != nil {
		return nil, a.explain(err)
	}
	staged, err := fill(ctx, dir, r, s, size, modified)
	if err != nil {
		return nil, errors.Join(a.explainCopy(ctx, s, err), dir.Remove())
	}
	return staged, dir.Close() // otherwise it keeps the volume busy
}

// makeRoom removes what was staged before, and checks that a database of size bytes fits.
func (a *apply) makeRoom(size int64) error {
	if err := unstage(a.dirs); err != nil {
		return a.explain(err)
	}
	return a.explain(a.dirs.space(size + rewriteRoom))
}

// explainCopy distinguishes a bad snapshot and a failed read from a failed write.
func (a *apply) explainCopy(ctx context.Context, s Snapshot, err error) error {
	if bad, ok := errors.AsType[*snapfile.Error](err); ok {
		return invalid("%s cannot be restored: %s", s.Name, bad.Msg)
	}
	if _, read := errors.AsType[*sourceError](err); read || errors.Is(err, context.Cause(ctx)) {
		return err
	}
	return a.explain(err)
}

// source reads a snapshot and marks its errors: all others come from the disk that is written
// to.
type source struct {
	io.Reader
	name string
	read int64
}

func (s *source) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	s.read += int64(n)
	if err != nil && !errors.Is(err, io.EOF) {
		err = &sourceError{name: s.name, at: s.read, err: err}
	}
	return n, err
}

// sourceError says where the read of a snapshot has failed.
type sourceError struct {
	name string
	at   int64
	err  error
}

func (r *sourceError) Error() string {
	return fmt.Sprintf("reading %s failed at byte %d: %v", r.name, r.at, r.err)
}

func (r *sourceError) Unwrap() error { return r.err }

// fill copies the database, reads its content, and makes both files durable.
func fill(ctx context.Context, dir *stage.Dir, r io.Reader, s Snapshot, size int64, modified time.Time) (*Staged, error) {
	db, err := dir.Create(stagedDB)
	if err != nil {
		return nil, err
	}
	sum, err := copyInto(ctx, db, r, s, size)
	if err == nil && s.SHA256 != "" && s.SHA256 != sum.File && s.SHA256 != sum.SHA256 {
		err = invalid("%s is not the expected snapshot: its SHA-256 is %s, not %s", s.Name, sum.File, s.SHA256)
	}
	if err == nil {
		walked := make(chan error, 1)
		go func() { walked <- membersdb.Walkable(db) }() // while the disk is busy
		err = db.Sync()
		err = cmp.Or(err, unsound(s.Name, <-walked))
	}
	if err == nil && !s.Whole {
		if err = unsound(s.Name, membersdb.SkipScan(db)); err == nil {
			err = db.Sync()
		}
	}
	if err = errors.Join(err, db.Close()); err != nil {
		return nil, err
	}
	contents, err := membersdb.Read(dir.Path(stagedDB), lockWait)
	if err != nil {
		return nil, unsound(s.Name, err)
	}
	if contents.Revision <= 0 { // it must not be opened: bbolt trusts its content
		return nil, invalid("%s cannot be restored: the database in it is damaged: its last key cannot be read", s.Name)
	}
	staged := &Staged{Content: contentOf(s.Name, modified, sum, contents), dir: dir.Path(""), Index: contents.ConsistentIndex, Term: contents.Term, contents: contents}
	text, err := json.MarshalIndent(staged.Content, "", "  ")
	if err != nil {
		return nil, err
	}
	if err := dir.WriteFile(stagedInfo, string(text)+"\n"); err != nil {
		return nil, err
	}
	return staged, stage.Sync(dir.Path(stagedInfo), dir.Path(""))
}

// unsound turns the error of a database's reader into one about the snapshot, unless the disk
// here has failed.
func unsound(name string, err error) error {
	if _, failed := errors.AsType[syscall.Errno](err); failed || err == nil {
		return err
	}
	return invalid("%s cannot be restored: the database in it is damaged: %v", name, err)
}

// withTotal adds the total size to each call of progress, which may be nil.
func withTotal(size int64, progress func(read, size int64)) func(int64) {
	return func(read int64) {
		if progress != nil {
			progress(read, size)
		}
	}
}

// copyInto copies the data, or shares the blocks of a file if the file system can; then they
// are only read.
func copyInto(ctx context.Context, db *os.File, r io.Reader, s Snapshot, size int64) (snapfile.Sum, error) {
	progress := withTotal(size, s.Progress)
	src, isFile := r.(*os.File)
	if !isFile || !snapfile.Clone(db, src) {
		return snapfile.Copy(ctx, db, &source{Reader: r, name: s.Name}, s.Unchecked, progress)
	}
	// Hash the clone, because the source may change meanwhile.
	sum, err := snapfile.Copy(ctx, io.Discard, &source{Reader: db, name: s.Name}, s.Unchecked, progress)
	if err != nil {
		return sum, err
	}
	return sum, db.Truncate(sum.Size)
}

func contentOf(source string, modified time.Time, sum snapfile.Sum, c *membersdb.Contents) Content {
	return Content{
		Source: source, Modified: modified.UTC().Truncate(time.Second), SHA256: sum.SHA256, File: sum.File, Size: sum.Size, Verified: sum.Verified,
		Revision: c.Revision, Version: versionOf(c), Keys: c.Keys, Members: fromEtcd(c.Members), Alarms: c.Alarms,
	}
}

// versionOf is the version of etcd that a database belongs to; "" if it does not say it.
func versionOf(c *membersdb.Contents) string { return cmp.Or(c.StorageVersion, c.ClusterVersion) }

// reuse finds a snapshot that an earlier run has staged from the same source, and hashes it
// again.
func reuse(ctx context.Context, dirs layout, s Snapshot, r io.Reader, size int64, modified time.Time) (*Staged, error) {
	for _, dir := range stagedIn(dirs) {
		staged, err := openStaged(dir)
		if err != nil || staged.Source != s.Name || modified.IsZero() || !staged.Modified.Equal(modified.UTC().Truncate(time.Second)) ||
			!staged.Verified && !s.Unchecked || s.SHA256 != "" && s.SHA256 != staged.File && s.SHA256 != staged.SHA256 ||
			size >= 0 && size != staged.Size && size != staged.Size+sha256.Size || s.SHA256 == "" && !staged.mayBe(r) {
			continue
		}
		sum, err := hashOf(ctx, filepath.Join(dir, stagedDB), staged.Size, withTotal(staged.Size, s.Progress))
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if err != nil || sum != staged.SHA256 {
			continue
		}
		// Earlier releases did not list the alarms in the description.
		if db, err := membersdb.Read(filepath.Join(dir, stagedDB), lockWait); err == nil {
			staged.Alarms = db.Alarms
			return staged, nil
		}
	}
	return nil, nil // nothing was staged
}

// mayBe reports whether a source with the same name, size and time may still have this content. Two
// backups of one second can differ in nothing else, so a file must also end with the same digest. A
// stream cannot be checked without reading it.
func (s *Staged) mayBe(source io.Reader) bool {
	f, isFile := source.(*os.File)
	if !isFile {
		return true
	}
	digest := make([]byte, sha256.Size)
	_, err := f.ReadAt(digest, s.Size)
	return err == nil && s.Verified && hex.EncodeToString(digest) == s.SHA256
}

// hashOf is the hash of a staged database as it was received. The empty freelist that was
// added changed its meta page and follows its end; the hash leaves both out.
func hashOf(ctx context.Context, path string, size int64, progress func(int64)) (string, error) {
	f, err := regular.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	r, err := membersdb.Unskipped(f, size)
	if err != nil {
		return "", err
	}
	sum, err := snapfile.Copy(ctx, io.Discard, r, true, progress) // a database of whole pages, without a digest
	return sum.SHA256, err
}

// stagedIn lists the staging directories that keep a whole snapshot.
func stagedIn(dirs layout) (list []string) {
	entries, err := os.ReadDir(dirs.data)
	if err != nil {
		return nil
	}
	for _, entry := range entries {
		if path := filepath.Join(dirs.data, entry.Name()); keepsSnapshot(path) {
			list = append(list, path)
		}
	}
	return list
}

// keepsSnapshot: a staging directory with a complete snapshot.
func keepsSnapshot(path string) bool {
	return stage.Ours(path) && exists(filepath.Join(path, stagedInfo)) && exists(filepath.Join(path, stagedDB))
}

func openStaged(dir string) (*Staged, error) {
	text, err := regular.Read(filepath.Join(dir, stagedInfo), recordLimit)
	if err != nil {
		return nil, err
	}
	s := &Staged{dir: dir}
	return s, json.Unmarshal(text, &s.Content)
}

// Unstage removes the snapshots that earlier runs have staged in a data directory, and returns
// their paths. It takes the directory's lock.
func Unstage(dataDir, walDir string) ([]string, error) {
	dirs, err := resolvedLayout(dataDir, walDir)
	if err != nil {
		return nil, err
	}
	list := stagedIn(dirs)
	if len(list) == 0 {
		return nil, nil
	}
	var held locks
	_, err = held.acquire(dirs.data)
	if err == nil {
		err = unstage(dirs)
	}
	if err = errors.Join(err, held.release()); err != nil {
		return nil, explainClean(dirs, err)
	}
	return list, nil
}

func unstage(dirs layout) error {
	for _, dir := range stagedIn(dirs) {
		if err := stage.Remove(dir); err != nil {
			return err
		}
	}
	return nil
}

// There reports whether the staged database still exists.
func (s *Staged) There() bool { return keepsSnapshot(s.dir) }

// Restoring returns a copy of a birth's plan with the content of a snapshot. All members
// must restore the same snapshot with the same bump, because both are part of the digest.
// s must come from Stage. Apply consumes the staged database, sometimes also if it fails or is
// cancelled; if the database is gone, the error is of kind Changed.
func (p *Plan) Restoring(s *Staged, bump uint64) (*Plan, error) {
	seeds, ok := p.content.(bootstrap)
	if !ok {
		return nil, invalid("only a birth restores a snapshot")
	}
	if s.dir == "" {
		return nil, invalid("the snapshot %s is not staged: only the result of Stage can be restored", s.Source)
	}
	if latest := uint64(s.Revision); bump > math.MaxInt64-latest {
		return nil, invalid("%s is at revision %d, which cannot be raised by %d: etcd's revisions end at %d", s.Source, latest, bump, int64(math.MaxInt64))
	}
	b := *p
	c := s.Content
	c.Bump = bump
	c.Keys = 0
	b.Restored = &c
	b.content = restored{bootstrap: seeds, staged: s, bump: bump}
	return &b, nil
}

// Staging returns the plan as it is while the snapshot is still being read. No other plan
// has its digest, so no member agrees to it. Apply must not be called on it.
func (p *Plan) Staging(source string) *Plan {
	b := *p
	b.Restored = &Content{Source: source}
	return &b
}

// moveTo moves the staged database to its place. The argument what names it in an error.
func (s *Staged) moveTo(path, what string) error {
	err := os.Rename(filepath.Join(s.dir, stagedDB), path)
	if errors.Is(err, fs.ErrNotExist) {
		return &Error{Kind: Changed, Msg: "the " + what + " that was staged in " + s.dir + " is gone", Err: err}
	}
	return err
}

// restored is the content of a member that starts with a snapshot's keys.
type restored struct {
	bootstrap
	staged *Staged
	bump   uint64
}

func (r restored) data(dir string, id raftlog.Identity) error {
	path := filepath.Join(dir, dbName)
	if err := r.staged.moveTo(path, "snapshot"); err != nil {
		return err
	}
	if err := membersdb.Rewrite(path, r.unpublished(), r.bump); err != nil {
		return err
	}
	n := uint64(len(r.members))
	if err := snapfile.WritePoint(dir, id.Cluster, bootstrap{members: r.members}.unpublished(), "", n, 1, raftlog.Conf(r.members)); err != nil {
		return err
	}
	return stage.Remove(r.staged.dir)
}

func (r restored) log(dir string, id raftlog.Identity) error {
	return raftlog.WriteBehind(dir, id, r.members)
}

func (r restored) dbSize() int64 { return r.staged.Size + rewriteRoom }

// room: the database is already there; the members are written into it.
func (r restored) room() int64 { return rewriteRoom }

func inUse(path string) error {
	return &Error{Kind: Busy, Msg: path + " is in use by a running etcd (or another program): take a snapshot of it (etcdctl snapshot save)", Err: membersdb.ErrLocked}
}

// ReadSnapshot returns what a snapshot holds. It reads the file twice, writes nothing, and
// verifies the checksum at its end. If the checksum is missing or wrong, the error is of
// kind Invalid, unless unchecked is set.
func ReadSnapshot(ctx context.Context, path string, unchecked bool, progress func(read, size int64)) (*Content, error) {
	info, err := os.Stat(path)
	if err == nil && !info.Mode().IsRegular() { // opening a pipe would wait for its writer
		return nil, invalid("%s is not a file (%s)", path, info.Mode())
	}
	var f *os.File
	if err == nil {
		f, err = os.Open(path)
	}
	if err != nil {
		return nil, &Error{Kind: Invalid, Msg: "cannot read the snapshot", Err: err}
	}
	defer f.Close()
	sum, err := snapfile.Copy(ctx, io.Discard, &source{Reader: f, name: path}, unchecked, withTotal(info.Size(), progress))
	if bad, ok := errors.AsType[*snapfile.Error](err); ok {
		return nil, invalid("%s cannot be used: %s", path, bad.Msg)
	}
	if _, ok := errors.AsType[*sourceError](err); ok {
		return nil, &Error{Kind: Invalid, Msg: "cannot read the snapshot to its end: check the disk or the network mount that it is on, or use another copy of it", Err: err}
	}
	if err != nil {
		return nil, err
	}
	c, err := membersdb.Count(path, lockWait)
	if errors.Is(err, membersdb.ErrLocked) {
		return nil, inUse(path)
	}
	if err != nil {
		return nil, invalid("%s cannot be used: the database in it is damaged: %v", path, err)
	}
	out := contentOf(path, info.ModTime(), sum, c)
	return &out, nil
}

// String names the snapshot, its revision, and when it was taken.
func (c *Content) String() string {
	if c.SHA256 == "" {
		return c.Source + ", not read yet"
	}
	text := c.Source + ", revision " + strconv.FormatInt(c.Revision, 10)
	if c.Bump > 0 {
		text += fmt.Sprintf(" (+%d)", c.Bump)
	}
	if !c.Modified.IsZero() {
		text += ", of " + c.Modified.Format(time.RFC3339)
	}
	if sum := c.FileSum(); len(sum) >= 12 {
		text += ", SHA-256 " + sum[:12] + "…"
	}
	return text
}

// FileSum is the checksum to show in messages: the one that sha256sum prints for the snapshot. If
// File is not set, it is the checksum of the database.
func (c *Content) FileSum() string { return cmp.Or(c.File, c.SHA256) }
