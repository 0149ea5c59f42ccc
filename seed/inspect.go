package seed

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/etcdinit/etcdinit/seed/internal/membersdb"
	"github.com/etcdinit/etcdinit/seed/internal/raftlog"
)

// lockWait is how long a reader waits for a lock on the database: an etcd that is just
// stopping gets this time, and a running one is reported within a second.
const lockWait = 500 * time.Millisecond

// Inspect says what a data directory has. It writes nothing, not even a modification time, and
// reads little: the head of each WAL segment, and the members and meta buckets of the
// database. walDir is "" for the default.
//
// There are four possible answers.
//  1. Empty: there are no files of an etcd, or only those of an unfinished run of this
//     program (Leftovers).
//  2. Valid: there are a log and a database that belong together.
//  3. Broken: any other files of an etcd, with the first Reason.
//  4. An error: the directory cannot be read, or a running etcd uses it (Busy).
func Inspect(dataDir, walDir string) (*State, error) {
	dirs, err := resolvedLayout(dataDir, walDir)
	if err != nil {
		return nil, err
	}
	return steady(dirs, func() (*State, error) {
		st, _, err := examine(dirs)
		return st, err
	})
}

// found is what examine read in addition to the State.
type found struct {
	listing *listing
	log     *raftlog.Log
	db      *membersdb.Contents
	// half: our own database whose log never appeared; it may be removed.
	half   bool
	tokens tokens
}

// examine decides what the directory is. All damage ends here in State.Reason.
func examine(dirs layout) (st *State, fd *found, err error) {
	dirs, err = dirs.resolved()
	if err != nil {
		return nil, nil, err
	}
	st = &State{Kind: Empty, DataDir: dirs.data, WALDir: dirs.wal}
	fd = &found{}
	fd.listing, err = list(dirs)
	if err != nil {
		return nil, nil, readError(err)
	}
	l := fd.listing
	st.Ignored, st.Leftovers, st.Foreign, st.Withdrawn, st.Staged = l.ignored, l.leftovers, l.foreign, l.withdrawn, l.staged
	st.Segments, st.DBSize, st.Modified = len(l.segments), l.dbSize, l.modified
	st.Pending, st.Misplaced = l.pending || len(l.marks) > 0, l.misplaced
	fd.tokens, err = readTokens(dirs)
	if err != nil {
		return nil, nil, readError(err)
	}
	err = judge(dirs, st, fd)
	if d, ok := errors.AsType[*damage](err); ok {
		st.Kind, st.Reason, err = Broken, d.reason, nil
		st.LogLost = d.lost
		st.Pristine = false
	}
	if err == nil {
		fd.disks(st)
		fd.rebirth(dirs, st)
		err = fd.removal(dirs, st)
	}
	return st, fd, err
}

// removal reads the note of a removal if it still counts. A seed has used it up.
func (fd *found) removal(dirs layout, st *State) (err error) {
	switch {
	case !fd.listing.removal || st.Kind == Broken:
	case st.Kind == Valid:
		st.Leftovers = append(st.Leftovers, filepath.Join(dirs.data, removalName))
	default:
		if st.Removal, err = readRemoval(dirs); err != nil {
			return readError(err)
		}
	}
	return nil
}

// damage is a reason why a directory is Broken. lost: votes may be lost with it.
type damage struct {
	reason string
	lost   bool
}

func (d *damage) Error() string { return d.reason }

func broken(format string, args ...any) error { return &damage{fmt.Sprintf(format, args...), false} }

func lost(format string, args ...any) error { return &damage{fmt.Sprintf(format, args...), true} }

func judge(dirs layout, st *State, fd *found) error {
	if err := halves(dirs, st, fd); err != nil || st.Kind == Empty {
		return err
	}
	log, err := raftlog.Inspect(dirs.wal, fd.listing.segments)
	if err != nil {
		return readable(err)
	}
	var db *membersdb.Contents
	if fd.listing.db {
		db, err = membersdb.Read(filepath.Join(dirs.data, dbFile), lockWait)
		err = explainDB(dirs, st, fd.listing, log, dbError(err))
	} else {
		db, err = replayed(dirs, st, fd.listing, log)
	}
	if err != nil {
		return err
	}
	fd.log, fd.db = log, db
	st.MemberID, st.ClusterID = log.Member, log.Cluster
	st.Removed, st.Version = db.Removed, versionOf(db)
	stored := db.Members
	if len(stored) == 0 {
		stored = log.Bootstrap // an etcd that was stopped before it had applied its first entries
	}
	st.Members = fromEtcd(stored)
	for i := range st.Members {
		if st.Members[i].ID == st.MemberID {
			st.Self = &st.Members[i]
		}
	}
	st.Pristine = log.Pristine
	st.PackageDefault = packageDefault(st.Members)
	if st.Pending && fd.listing.linked == filepath.Join(dirs.data, memberDir) {
		return broken("%s is a symbolic link, and the seed in it is not released yet: name its target's parent as data-dir", fd.listing.linked)
	}
	if !st.LogAlone {
		err = together(dirs, log, db)
	}
	if err == nil {
		err = recorded(dirs, st, fd)
	}
	return err
}

// replayed is the content of a missing database: if the log reaches back to the first entry,
// etcd makes the database again from it (measured on 3.4 to 3.7), so such data are complete. A
// pending seed is different: this program made it, with a database.
func replayed(dirs layout, st *State, l *listing, log *raftlog.Log) (*membersdb.Contents, error) {
	missing := fmt.Sprintf("%s holds %d WAL segments but %s is missing", dirs.wal, len(l.segments), filepath.Join(dirs.data, dbFile))
	st.Misplaced = dirs.separate && !exists(filepath.Join(dirs.data, memberDir))
	switch {
	case st.Pending && log.Pristine:
		return nil, broken("%s, and the seed is pending: no etcd has run on it", missing)
	case log.FirstIndex > 0, len(l.snaps) > 0:
		return nil, lost("%s%s, and the log alone does not reach back to the first entry", missing, l.hint(dirs))
	case st.Misplaced:
		return nil, broken("%s%s", missing, l.hint(dirs))
	}
	whole, err := raftlog.Replay(dirs.wal, l.segments, nil, nil, 0)
	if err != nil {
		return nil, readable(err)
	}
	if whole.Behind {
		return nil, lost("%s%s, and the member was restored from a snapshot, or fed by another member: what it began with is not in the log", missing, l.hint(dirs))
	}
	st.LogAlone = true
	return &membersdb.Contents{Members: whole.Members, Removed: whole.Removed}, nil
}

// explainDB describes a damaged database next to a readable log: the log has this member's
// votes, so none is lost. A log that reaches back to the first entry has everything else, too.
func explainDB(dirs layout, st *State, l *listing, log *raftlog.Log, err error) error {
	d, ok := errors.AsType[*damage](err)
	if !ok {
		return err
	}
	if log.FirstIndex == 0 && len(l.snaps) == 0 && (!st.Pending || !log.Pristine) {
		if whole, rerr := raftlog.Replay(dirs.wal, l.segments, nil, nil, 0); rerr == nil && !whole.Behind {
			st.Rebuildable = true
			return broken("%s; the log in %s is complete from its first entry to %d", d.reason, dirs.wal, log.Last)
		}
	}
	return broken("%s; the log in %s is readable, so no vote is lost, but it does not have everything that was in the database: move the data aside, then remove this member and add it again", d.reason, dirs.wal)
}

// recorded reads the record. It is only a hint; the log decides. But a pending seed is
// useless without it, and the record of another seed shows that log and database do not belong
// together.
func recorded(dirs layout, st *State, fd *found) error {
	l := fd.listing
	path := filepath.Join(dirs.data, recordFileName)
	for _, id := range l.marks {
		if id != st.ClusterID {
			return broken("%s is for another cluster than the log in %s, which is of cluster %s: they do not belong together",
				filepath.Join(dirs.data, memberDir, markName(id)), dirs.wal, st.ClusterID)
		}
	}
	if !l.record {
		if len(l.marks) > 0 {
			return broken("the seed is pending, but %s is missing: without it, it is unknown which members it waits for", path)
		}
		return nil
	}
	rec, err := openRecord(path)
	if err != nil {
		st.RecordProblem = fmt.Sprintf("%s cannot be used: %v", path, err)
		if st.Pending {
			return broken("the seed is pending, but %s", st.RecordProblem)
		}
		return nil
	}
	if rec.MemberID != st.MemberID || rec.ClusterID != st.ClusterID {
		st.RecordProblem = fmt.Sprintf("%s is of member %s of cluster %s, but the log in %s is of %s of %s",
			path, rec.MemberID, rec.ClusterID, dirs.wal, st.MemberID, st.ClusterID)
		return broken("%s: they do not belong together", st.RecordProblem)
	}
	if st.Pending && rec.Kind == RecordComputed {
		return broken("the seed is pending, but %s names no roster", path)
	}
	st.Record = rec
	st.joins(fd)
	if st.Self == nil && !slices.Contains(st.Removed, st.MemberID) { // every seed has this member
		return lost("the log in %s and the database do not have member %s, which %s has: entries are lost", dirs.wal, st.MemberID, path)
	}
	return nil
}

// joins fills in what the bucket of a joining member cannot have yet: until its etcd has
// published, it has no entry, or one without a name.
func (st *State) joins(fd *found) {
	if st.Record.Kind != RecordJoin && st.Record.Kind != RecordRescue {
		return
	}
	st.Fed = fd.log.Fed && fd.log.Commit == fd.db.ConsistentIndex
	st.Pristine = fd.log.Bare && fd.db.Untouched() || st.Fed
	if len(st.Members) == 0 {
		st.Members = slices.Clone(st.Record.Members)
		st.Self = nil
	}
	self := st.Record.self()
	for i := range st.Members {
		m := &st.Members[i]
		if m.ID != st.MemberID {
			continue
		}
		if m.Name == "" {
			m.Name, m.ClientURLs = self.Name, self.ClientURLs
		}
		if st.Record.Kind == RecordRescue && slices.Equal(m.PeerURLs, self.PeerURLs) {
			// The cluster lists the wrong URL, until it is corrected.
			m.PeerURLs = slices.Clone(st.Record.PeerURLs)
			if !slices.Equal(self.PeerURLs, m.PeerURLs) {
				st.ListedAt = self.PeerURLs
			}
		}
		st.Self = m
		return
	}
	if !slices.Contains(st.Removed, st.MemberID) {
		st.Self = self // the log does not reach that far
	}
}

// halves decides from the names only, and sets the kind to Empty or Valid.
func halves(dirs layout, st *State, fd *found) error {
	l := fd.listing
	db := filepath.Join(dirs.data, dbFile)
	where := dirs.wal
	if dirs.separate {
		where = "wal-dir " + dirs.wal
	}
	switch {
	case l.refusal != "":
		return broken("%s", l.refusal)
	case dirs.separate && len(l.innerSegments) > 0 && len(l.segments) == 0:
		inner := filepath.Join(dirs.data, innerWALDir)
		return broken("%s holds the log (%d WAL segments), but wal-dir is %s, which has none: etcd would begin a new log there; if wal-dir is new, move the log: mv %s/*.wal %s/", inner, len(l.innerSegments), dirs.wal, inner, dirs.wal)
	case dirs.separate && len(l.innerSegments) > 0:
		return broken("%s holds %d WAL segments, but wal-dir is %s (%d segments there): two logs, of which etcd would use the second; move the wrong one aside",
			filepath.Join(dirs.data, innerWALDir), len(l.innerSegments), dirs.wal, len(l.segments))
	case len(l.segments) == 0 && !l.db && len(l.snaps) == 0:
		st.Kind, st.Pending = Empty, false
		return l.nothing(dirs, st)
	case len(l.segments) == 0 && l.db:
		if l.half && fd.ownHalf(dirs, st) {
			st.Kind = Empty
			return nil
		}
		if bare, err := l.bareDB(db); err != nil || bare {
			st.Kind, st.Pending = Empty, false
			st.Unused = filepath.Join(dirs.data, memberDir)
			return err
		}
		// With a separate wal-dir, etcd makes no member/wal: perhaps only the setting is missing.
		st.Misplaced = dirs.separate || !exists(dirs.wal)
		return lost("%s exists but %s is missing or empty%s: the log is lost, and with it this member's votes", db, where, l.hint(dirs))
	case len(l.segments) == 0:
		st.Misplaced = dirs.separate
		return lost("%s exists but %s is missing or empty%s", filepath.Join(dirs.data, snapDir, l.snaps[0]), where, l.hint(dirs))
	}
	st.Kind = Valid
	return nil
}

// bareDB recognises the database of an etcd that was started too early, with
// initial-cluster-state: existing: it makes an empty database, asks for the cluster, and ends.
// The same database stays if etcd was killed, or had no space, before its log was in place.
// There never was a log, so there were no votes.
func (l *listing) bareDB(path string) (bool, error) {
	// A first start that ends before it has a log leaves only .touch and wal.tmp.
	showsUse := func(path string) bool {
		return filepath.Base(path) != touchFile && filepath.Base(path) != "wal.tmp"
	}
	if l.record || l.pending || l.half || len(l.marks) > 0 || len(l.snaps) > 0 || slices.ContainsFunc(l.ignored, showsUse) || l.memberForeign || l.linked != "" {
		return false, nil
	}
	bare, err := membersdb.Bare(path, lockWait)
	if errors.Is(err, membersdb.ErrLocked) || errors.Is(err, fs.ErrPermission) {
		return false, dbError(err)
	}
	return err == nil && bare, nil // if it cannot be read, it does not count as empty
}

// nothing: there are no files of an etcd. Other files that an etcd leaves behind still show
// that one has run here.
func (l *listing) nothing(dirs layout, st *State) error {
	member := filepath.Join(dirs.data, memberDir)
	if l.linked != "" {
		return broken("%s is a symbolic link in a directory without data: the seed cannot replace it; use its target as data-dir or wal-dir instead", l.linked)
	}
	for _, path := range l.foreign {
		if within(member, path) {
			st.ForeignOnly = true
			return broken("%s does not belong to etcd, and there are no other data: move it aside, and the next run seeds %s", path, dirs.data)
		}
	}
	for _, path := range l.ignored {
		if filepath.Base(path) != touchFile {
			return lost("%s exists, but neither %s nor a WAL segment in %s: these are remains of an earlier use of this directory",
				path, filepath.Join(dirs.data, dbFile), dirs.wal)
		}
		st.Unused = member
	}
	if l.record || len(l.marks) > 0 {
		return lost("%s belongs to a seed, but neither %s nor a WAL segment in %s exists: these are remains of an earlier use of this directory",
			member, filepath.Join(dirs.data, dbFile), dirs.wal)
	}
	if l.pending {
		st.Leftovers = append(st.Leftovers, filepath.Join(dirs.data, pendingFile))
	}
	return nil
}

// hint says which of the two directories has data, if there is a separate wal-dir.
func (l *listing) hint(dirs layout) string {
	if !dirs.separate {
		if !exists(dirs.wal) {
			return " (if this member has a separate wal-dir, it is not configured)"
		}
		return ""
	}
	if len(l.segments) > 0 {
		return fmt.Sprintf(" (populated: wal-dir %s, empty: data-dir %s)", dirs.wal, dirs.data)
	}
	return fmt.Sprintf(" (populated: data-dir %s, empty: wal-dir %s)", dirs.data, dirs.wal)
}

// ownHalf: the mark is ours, and no etcd has changed the database next to it.
func (fd *found) ownHalf(dirs layout, st *State) bool {
	l := fd.listing
	if !dirs.separate || len(l.snaps) > 0 && !restores(dirs) || len(l.ignored) > 0 || l.memberForeign {
		return false
	}
	db, err := membersdb.Read(filepath.Join(dirs.data, dbFile), lockWait)
	if err != nil || !db.Untouched() && !db.Seeded() && (!restores(dirs) || !l.snapshotAt(db.ConsistentIndex)) {
		return false
	}
	fd.half = true
	st.Pending = false
	st.Leftovers = append(slices.DeleteFunc(st.Leftovers, func(path string) bool {
		return path == filepath.Join(dirs.data, halfFile)
	}), filepath.Join(dirs.data, memberDir))
	return true
}

// snapshotAt: the only .snap file, TERM-INDEX.snap, is at this index. That is true of a seed;
// an etcd that has run has applied more entries.
func (l *listing) snapshotAt(index uint64) bool {
	return len(l.snaps) == 1 && strings.HasSuffix(l.snaps[0], fmt.Sprintf("-%016x.snap", index))
}

// restores: according to the record, the seed's database came from another place.
func restores(dirs layout) bool {
	rec, err := openRecord(filepath.Join(dirs.data, recordFileName))
	return err == nil && (rec.Restored != nil || rec.Kind == RecordJoin || rec.Kind == RecordRescue)
}

// isJoinersLog: according to the record, this log belongs to a joining member. Its etcd learns the
// members from the log, one by one, and may stop before it has reached its own entry.
func isJoinersLog(dirs layout, log *raftlog.Log) bool {
	rec, err := openRecord(filepath.Join(dirs.data, recordFileName))
	return err == nil && rec.Kind == RecordJoin && rec.MemberID == log.Member && rec.ClusterID == log.Cluster
}

// together checks that a log and a database belong to the same member.
func together(dirs layout, log *raftlog.Log, db *membersdb.Contents) error {
	path := filepath.Join(dirs.data, dbFile)
	inDB := slices.ContainsFunc(db.Members, func(m *membership.Member) bool { return m.ID == log.Member })
	switch {
	case len(db.Members) > 0 && !inDB && !slices.Contains(db.Removed, log.Member) && !isJoinersLog(dirs, log):
		return lost("%s is the log of member %s, but %s knows only %s: they do not belong together", dirs.wal, log.Member, path, idList(db.Members))
	case log.Whole && db.ConsistentIndex > log.Last:
		return lost("%s has applied index %d, but the log in %s ends at %d: they do not belong together", path, db.ConsistentIndex, dirs.wal, log.Last)
	case db.ConsistentIndex > 0 && log.FirstIndex > db.ConsistentIndex+1:
		return lost("%s has applied index %d, but the log in %s begins at %d: entries between them are lost", path, db.ConsistentIndex, dirs.wal, log.FirstIndex)
	case log.Pristine && len(db.Members) > 0 && !sameIDs(log.Bootstrap, db.Members):
		return lost("%s was written for the members %s, %s for %s: they do not belong together", dirs.wal, idList(log.Bootstrap), path, idList(db.Members))
	}
	return nil
}

func sameIDs(a, b []*membership.Member) bool {
	return slices.EqualFunc(a, b, func(x, y *membership.Member) bool { return x.ID == y.ID })
}

func idList(members []*membership.Member) string {
	ids := make(types.IDSlice, 0, len(members))
	for _, m := range members {
		ids = append(ids, m.ID)
	}
	return ids.String()
}

// readable distinguishes damage from a directory that cannot be read.
func readable(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
		return readError(err)
	}
	return lost("%s", err)
}

func dbError(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, membersdb.ErrLocked) {
		return &Error{Kind: Busy, Msg: "an etcd (or another program) is using this data directory", Err: err}
	}
	return readable(err)
}

// readError is the error if the directory cannot be read.
func readError(err error) error {
	msg := "cannot read"
	if pe, ok := errors.AsType[*fs.PathError](err); ok {
		msg = "cannot read " + describe(pe.Path)
	}
	return &Error{Kind: Write, Msg: msg, Err: err}
}

// describe returns a path with its mode and owner, if they are known.
func describe(path string) string {
	info, err := os.Stat(path)
	if err != nil {
		return path
	}
	return fmt.Sprintf("%s (%s)", path, modeAndOwner(info))
}
