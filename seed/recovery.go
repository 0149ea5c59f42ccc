package seed

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/seed/internal/membersdb"
	"github.com/etcdinit/etcdinit/seed/internal/raftlog"
	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

// Past is the end of the log of a member whose cluster has lost its quorum.
type Past struct {
	ClusterID types.ID `json:"clusterID"`
	MemberID  types.ID `json:"memberID"`
	Term      uint64   `json:"term"`  // of its last entry
	Index     uint64   `json:"index"` // of its last entry
}

// Newer is raft's own order: the last term, then the last index. The newer of two logs has
// every committed entry of the other one.
func (p Past) Newer(than Past) bool {
	return p.Term > than.Term || p.Term == than.Term && p.Index > than.Index
}

// Rebirth says which data the new cluster started from, and which data this member had.
type Rebirth struct {
	Of Past `json:"of"`
	// Here is the previous content of this directory; nil for none.
	Here *Past `json:"here,omitempty"`
}

// Names within rebirthDir.
const (
	newborn     = "data"     // the data directory of the new birth
	settlingDir = "settling" // exists from the first rename of Settle on, named after the old cluster
)

// rebirth is the layout in which the new birth is made, on the same file systems.
func (l layout) rebirth() layout {
	data := filepath.Join(l.data, rebirthDir, newborn)
	if !l.separate {
		return layout{data: data, wal: filepath.Join(data, innerWALDir)}
	}
	return layout{data: data, wal: filepath.Join(l.wal, rebirthDir), separate: true}
}

// RebirthDirs are the directories in which the new birth is made while the old data are still
// in their places. wal is "" if walDir is.
func RebirthDirs(dataDir, walDir string) (data, wal string, err error) {
	dirs, err := newLayout(dataDir, walDir)
	if err != nil {
		return "", "", err
	}
	in := dirs.rebirth()
	if !in.separate {
		return in.data, "", nil
	}
	return in.data, in.wal, nil
}

// bornWithin: the new birth is bound, but not in its final place yet.
func bornWithin(dirs layout) bool {
	in := dirs.rebirth()
	return exists(filepath.Join(in.data, memberDir)) || in.separate && hasSegments(in.wal)
}

// rebirth distinguishes a bound rebirth from the remains of one that is finished or was given up.
func (fd *found) rebirth(dirs layout, st *State) {
	path := filepath.Join(dirs.data, rebirthDir)
	switch {
	case !fd.listing.rebirth:
	case bornWithin(dirs):
		st.Rebirth = path
	case st.Kind == Valid && exists(filepath.Join(path, settlingDir)), givenUp(dirs, st):
		if within := filepath.Join(dirs.wal, rebirthDir); dirs.separate && exists(within) {
			st.Leftovers = append(st.Leftovers, within)
		}
		st.Leftovers = append(st.Leftovers, path)
	default:
		st.Foreign = append(st.Foreign, path)
	}
}

// givenUp: the old cluster has run since a rebirth was last worked on here, so the copies of its
// data are outdated. But if the disk has its ID for the new cluster, other members may be bound to
// it, and need it.
func givenUp(dirs layout, st *State) bool {
	hasID := func(dir string) bool { return exists(filepath.Join(dir, diskDir)) }
	if st.Kind != Valid || slices.ContainsFunc(dirs.rebirth().all(), hasID) {
		return false
	}
	err := filepath.WalkDir(filepath.Join(dirs.data, rebirthDir), func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err == nil && !info.ModTime().Before(st.Modified) {
			err = fmt.Errorf("%s is newer than the log", path)
		}
		return err
	})
	return err == nil
}

// PastOf reads where the log of a valid directory ends. It reads the whole log, and adds to st the
// changes of members that etcd had not written to its database yet.
func PastOf(st *State) (*Past, error) {
	dirs, err := newLayout(st.DataDir, st.WALDir)
	if err != nil {
		return nil, err
	}
	l, err := list(dirs)
	if err != nil {
		return nil, readError(err)
	}
	known := make([]*membership.Member, 0, len(st.Members))
	for i := range st.Members {
		known = append(known, toEtcd(&st.Members[i]))
	}
	var applied uint64
	if db, err := membersdb.Read(filepath.Join(dirs.data, dbFile), lockWait); err == nil { // otherwise the whole log counts
		applied = db.ConsistentIndex
	}
	log, err := raftlog.Replay(dirs.wal, l.segments, known, slices.Clone(st.Removed), applied)
	if err != nil {
		err = readable(err)
		if d, ok := errors.AsType[*damage](err); ok {
			err = &Error{Kind: Damaged, Msg: "the log cannot be read to its end: " + d.reason}
		}
		return nil, err
	}
	st.Members = fromEtcd(log.Members)
	if i := slices.IndexFunc(st.Members, func(m Member) bool { return m.ID == st.MemberID }); i >= 0 {
		st.Self = &st.Members[i]
	}
	return &Past{ClusterID: log.Cluster, MemberID: log.Member, Term: log.LastTerm, Index: log.Last}, nil
}

// Copy is a copy of a member's data, for an etcd that starts with it as a one-member cluster.
type Copy struct {
	// Dir is the data directory for that etcd.
	Dir    string
	past   Past
	stage  *stage.Dir
	target string
}

// RebirthSnapshot is the path of the snapshot of past's data, now or later.
func RebirthSnapshot(dataDir string, past Past) string {
	return filepath.Join(dataDir, rebirthDir, fmt.Sprintf("snapshot-%016x-%016x.db", past.Term, past.Index))
}

// NewCopy copies the data of a member, whose log ends at past, into a staging directory next
// to them. In the copy all entries are committed, as if the member were the leader, and a
// learner votes. The caller has the lock of the new birth's data directory (see RebirthDirs), as
// Stage has while it opens its source: if this run is killed, Clean removes the copy there.
func NewCopy(ctx context.Context, dataDir, walDir string, past Past, learner bool) (_ *Copy, err error) {
	dirs, err := resolvedLayout(dataDir, walDir)
	if err != nil {
		return nil, err
	}
	a := &apply{Plan: &Plan{DataDir: dirs.data}, act: "copying the data in"}
	snap, wal := filepath.Join("etcd", snapDir), filepath.Join("etcd", innerWALDir)
	files, size, err := filesToCopy(map[string]string{filepath.Join(dirs.data, snapDir): snap, dirs.wal: wal})
	if err != nil {
		return nil, a.explain(err)
	}
	// The copy, the snapshot that is made from it, and what etcd writes.
	if err = fits(dirs.data, 2*size+2*raftlog.SegmentSize(), "a copy of the data, and the new data"); err != nil {
		return nil, err
	}
	if _, err = stage.MkdirAll(filepath.Join(dirs.data, rebirthDir), inherited); err != nil {
		return nil, a.explain(err)
	}
	c := &Copy{past: past, target: RebirthSnapshot(dirs.data, past)}
	if c.stage, err = stage.New(filepath.Join(dirs.data, rebirthDir)); err != nil {
		return nil, a.explain(err)
	}
	c.Dir = c.stage.Path("etcd")
	defer func() {
		if err != nil {
			err = errors.Join(a.explain(err), c.Remove())
		}
	}()
	if err = errors.Join(c.stage.Mkdir(snap), c.stage.Mkdir(wal)); err != nil {
		return nil, err
	}
	for from, to := range files {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if err = c.copyFile(from, to); err != nil {
			return nil, err
		}
	}
	return c, raftlog.CommitAll(filepath.Join(c.Dir, innerWALDir), past.MemberID, learner)
}

// filesToCopy finds the files that an etcd starts from, and how large they are together.
// dirs maps each directory to its place in the copy; files does the same for each file.
func filesToCopy(dirs map[string]string) (files map[string]string, size int64, err error) {
	files = map[string]string{}
	for dir, to := range dirs {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, 0, err
		}
		for _, entry := range entries {
			name := entry.Name()
			if !raftlog.IsSegment(name) && name != dbName && !strings.HasSuffix(name, ".snap") && !strings.HasSuffix(name, ".snap.db") {
				continue
			}
			info, err := os.Stat(filepath.Join(dir, name)) // etcd follows a link
			if err != nil {
				return nil, 0, err
			}
			if info.Mode().IsRegular() {
				files[filepath.Join(dir, name)] = filepath.Join(to, name)
				size += info.Size()
			}
		}
	}
	return files, size, nil
}

// copyFile lets the system copy; some file systems can share the blocks.
func (c *Copy) copyFile(from, to string) error {
	src, err := os.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()
	dst, err := c.stage.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(dst, src)
	return errors.Join(err, dst.Close())
}

// Snapshot makes a snapshot of the copy when its etcd has ended, and returns its path. The
// database must have all entries of the log.
func (c *Copy) Snapshot() (_ string, err error) {
	path := filepath.Join(c.Dir, dbFile)
	db, err := membersdb.Read(path, lockWait)
	if err != nil {
		return "", invalid("the database that etcd made from the copy cannot be read: %v", err)
	}
	if db.ConsistentIndex < c.past.Index {
		return "", invalid("etcd has applied the log to entry %d, and it goes to %d", db.ConsistentIndex, c.past.Index)
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	sum := sha256.New()
	if _, err = io.Copy(sum, f); err != nil {
		return "", err
	}
	if _, err = f.Write(sum.Sum(nil)); err != nil { // the digest at the end, as in etcdctl snapshot save
		return "", err
	}
	if err = f.Sync(); err != nil {
		return "", err
	}
	if err = stage.Rename(path, c.target); err != nil {
		return "", err
	}
	return c.target, stage.Sync(filepath.Dir(c.target))
}

// Remove removes the copy. The snapshot stays.
func (c *Copy) Remove() error { return c.stage.Remove() }

// Settle replaces old data by the released new birth that was made next to them. It moves the
// old data aside by renames, and returns their new paths. It refuses if they have changed
// since the birth was bound. After a run that was killed, it continues where that one stopped.
func Settle(dataDir, walDir string, log *zap.Logger) (aside []string, err error) {
	if !stage.Supported {
		return nil, unsupported("a rebirth")
	}
	log = cmp.Or(log, zap.NewNop())
	dirs, err := resolvedLayout(dataDir, walDir)
	if err != nil {
		return nil, err
	}
	var held locks
	defer func() { err = errors.Join(err, held.release()) }()
	if err = held.acquireAll(dirs.all()); err != nil {
		return nil, explainSettle(dirs, err)
	}
	s := &settling{dirs: dirs, in: dirs.rebirth()}
	if err = s.run(); err != nil {
		return s.aside, explainSettle(dirs, err)
	}
	log.Info("the new data have replaced the old ones", zap.String("dir", dirs.data), zap.Strings("aside", s.aside))
	return s.aside, nil
}

func explainSettle(dirs layout, err error) error {
	return failed("cannot replace the old data in "+dirs.data+"; nothing is lost: run again", err)
}

// settling is one run of Settle under the locks.
type settling struct {
	dirs, in layout
	old      string // the cluster whose data are moved aside
	aside    []string
}

func (s *settling) run() error {
	if err := s.begin(); err != nil {
		return err
	}
	// While the new file is not in its final place, a file there is an old one. The log comes
	// last: only with a log does etcd start as an existing member.
	member, born := filepath.Join(s.dirs.data, memberDir), filepath.Join(s.in.data, memberDir)
	if exists(born) && present(member) {
		if err := s.away(s.dirs.data, member); err != nil {
			return err
		}
	}
	segment := filepath.Join(s.in.wal, raftlog.FirstSegment)
	if s.in.separate && exists(segment) {
		if err := s.oldLog(); err != nil {
			return err
		}
	}
	if exists(born) {
		if err := s.move(born, member); err != nil {
			return err
		}
	}
	if s.in.separate && exists(segment) {
		if err := s.move(segment, filepath.Join(s.dirs.wal, raftlog.FirstSegment)); err != nil {
			return err
		}
	}
	for _, dir := range slices.Backward(s.dirs.all()) { // the one in the data-dir shows that there is another
		if err := discard(dir, filepath.Join(dir, rebirthDir)); err != nil {
			return err
		}
	}
	return nil
}

// begin checks the data, and notes that the renames begin: after the first rename, the data can no
// longer be compared.
func (s *settling) begin() error {
	notes := filepath.Join(s.dirs.data, rebirthDir, settlingDir)
	if entries, err := os.ReadDir(notes); err == nil && len(entries) == 1 {
		s.old = entries[0].Name()
		if !s.oldInPlace() { // otherwise an etcd may have run since the note
			return nil
		}
	}
	st, _, err := examine(s.in)
	if err != nil {
		return err
	}
	if st.Kind == Broken || st.RecordProblem != "" {
		st.Reason = cmp.Or(st.Reason, st.RecordProblem)
		return damaged(st)
	}
	if st.Kind != Valid || st.Pending || st.Record == nil || st.Record.Restored == nil || st.Record.Restored.Rebirth == nil {
		return &Error{Kind: Foreign, Msg: s.in.data + " holds no released rebirth; nothing was changed"}
	}
	made := st.Record.Restored.Rebirth
	if err := unchanged(s.dirs, made.Here); err != nil {
		return err
	}
	s.old = made.Of.ClusterID.String()
	if err := stage.MakeDir(notes, nil); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := stage.MakeDir(filepath.Join(notes, s.old), nil); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return errors.Join(stage.Sync(notes), stage.Sync(filepath.Dir(notes)))
}

// oldInPlace reports whether etcd would find a member and its log that are not the new ones.
func (s *settling) oldInPlace() bool {
	return present(filepath.Join(s.dirs.data, memberDir)) && hasSegments(s.dirs.wal) && exists(filepath.Join(s.in.data, memberDir))
}

// unchanged: the data are the same as when the birth was bound, and no etcd uses them.
func unchanged(dirs layout, here *Past) error {
	st, _, err := examine(dirs)
	if err != nil {
		return err
	}
	var now *Past
	if st.Kind != Empty {
		if now, err = PastOf(st); err != nil {
			return err
		}
	}
	if (now == nil) != (here == nil) || now != nil && *now != *here {
		return &Error{Kind: Foreign, Msg: "the data in " + dirs.data + " are " + now.String() + ", and were " + here.String() +
			" when the new cluster was agreed on: an etcd has run on them since, or another volume is mounted; nothing was changed"}
	}
	return nil
}

// String says where the log ends.
func (p *Past) String() string {
	if p == nil {
		return "none"
	}
	return fmt.Sprintf("cluster %s to entry %d of term %d", p.ClusterID, p.Index, p.Term)
}

// oldLog moves all segments in a separate wal-dir aside.
func (s *settling) oldLog() error {
	entries, err := os.ReadDir(s.dirs.wal)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if raftlog.IsSegment(entry.Name()) {
			if err := s.away(s.dirs.wal, filepath.Join(s.dirs.wal, entry.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

// away moves path into a subdirectory of dir that is named after the old cluster.
func (s *settling) away(dir, path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	for n := 1; ; n++ {
		target := filepath.Join(dir, beforePrefix+s.old)
		if n > 1 {
			target += fmt.Sprintf("-%d", n)
		}
		if err := stage.MakeDir(target, inherited(info)); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := stage.Sync(dir); err != nil {
			return err
		}
		err := s.move(path, filepath.Join(target, filepath.Base(path)))
		if err == nil && (len(s.aside) == 0 || s.aside[len(s.aside)-1] != target) {
			s.aside = append(s.aside, target)
		}
		if !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
}

// move renames durably, and never replaces anything.
func (s *settling) move(from, to string) error {
	if err := stage.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(stage.Sync(filepath.Dir(to)), stage.Sync(filepath.Dir(from)))
}

// present is exists without following a link.
func present(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
