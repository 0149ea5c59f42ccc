package seed

import (
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/etcdinit/etcdinit/seed/internal/membersdb"
	"github.com/etcdinit/etcdinit/seed/internal/raftlog"
)

// dropRestoredMembers corrects the members of a database that etcdctl 3.4 has restored. That tool leaves
// the snapshot's members and removed IDs in the database. etcd 3.4 and 3.5 ignore them, and take the
// members from the log. From 3.6 on, etcd relies on the database. Until then, and while the log's first
// segment exists, a database of another member therefore goes unnoticed.
func dropRestoredMembers(dirs layout, l *listing, log *raftlog.Log, db *membersdb.Contents) {
	if log.RestoredBy34 && db.StorageVersion == "" {
		// etcd may not need the segment that cannot be read, so an error is no damage.
		if whole, err := raftlog.Replay(dirs.wal, l.segments, nil, nil, 0); err == nil && !whole.Skips {
			db.Members = whole.Members
			db.Removed = whole.Removed
			return
		}
	}
	// etcd 3.4 never clears the removed IDs, although a restore can give such an ID to a new member.
	if releaseOf(db).KeepsRemovedIDs() {
		db.Removed = slices.DeleteFunc(db.Removed, func(id types.ID) bool {
			return slices.ContainsFunc(db.Members, func(m *membership.Member) bool { return m.ID == id })
		})
	}
}
