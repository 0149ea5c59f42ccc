package backup

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
)

// Policy says how often snapshots are saved and how long they are kept. With the zero value every
// run saves, and nothing is deleted.
type Policy struct {
	MinAge  time.Duration // a run is skipped if its cluster has a younger snapshot
	Keep    int           // 0: not set
	KeepFor time.Duration // 0: not set
}

// Prunes reports whether the policy ever deletes a snapshot.
func (p Policy) Prunes() bool { return p.Keep > 0 || p.KeepFor > 0 }

// Recent returns the snapshot that makes a run unnecessary: the newest of this cluster that is
// younger than MinAge. A name in the future does not count, or one wrong clock would stop all backups.
func (p Policy) Recent(list []Snapshot, cluster types.ID, now time.Time) (Snapshot, bool) {
	for _, s := range newestFirst(list) {
		if s.ClusterID == cluster && s.File.Size > 0 && !s.Time.After(now) && now.Sub(s.Time) < p.MinAge {
			return s, true
		}
	}
	return Snapshot{}, false
}

// Expired returns the snapshots to delete after saved was stored, the oldest first. list is a
// listing from after that. The numbers are the rows of the table in docs/design/backup.md.
func (p Policy) Expired(list []Snapshot, saved Name) []Snapshot {
	list = newestFirst(list)
	at := slices.IndexFunc(list, func(s Snapshot) bool { return s.File.Name == saved.String() })
	if !p.Prunes() || at < 0 { // 1, 2
		return nil
	}
	own := list[at]
	now := own.Time
	if own.File.Modified.Before(now) { // this host's clock is ahead of the storage's
		now = own.File.Modified
	}
	var expired []Snapshot
	count, groupTime := 1, own.Time
	for _, s := range list[at+1:] { // 4, 5
		if s.ClusterID != own.ClusterID || s.Revision > own.Revision || s.File.Size == 0 { // 6, 7, 8
			continue
		}
		if groupTime.Sub(s.Time) >= p.MinAge {
			count, groupTime = count+1, s.Time
		}
		if count <= p.Keep || p.KeepFor > 0 && now.Sub(s.Time) <= p.KeepFor { // 9, 10
			continue
		}
		expired = append(expired, s)
	}
	slices.Reverse(expired)
	return expired
}

// Outranked finds a sign that a cluster started empty by accident: an older snapshot with a higher
// revision than the newest. Of several, it returns the one with the highest revision, and one of
// another cluster before any of the same.
func Outranked(list []Snapshot) (newest, older Snapshot, found bool) {
	if list = newestFirst(list); len(list) == 0 {
		return Snapshot{}, Snapshot{}, false
	}
	newest = list[0]
	var same, other []Snapshot
	for _, s := range list[1:] {
		switch {
		case s.Revision <= newest.Revision:
		case s.ClusterID != newest.ClusterID:
			other = append(other, s)
		case newest.Time.Sub(s.Time) > overlap:
			same = append(same, s)
		}
	}
	for _, higher := range [][]Snapshot{other, same} {
		if len(higher) > 0 {
			return newest, slices.MaxFunc(higher, func(a, b Snapshot) int { return cmp.Compare(a.Revision, b.Revision) }), true
		}
	}
	return Snapshot{}, Snapshot{}, false
}

// overlap is how far apart two runs on different hosts may be and still have their times and
// revisions in opposite order.
const overlap = time.Minute

// newestFirst returns a sorted copy. Every run must arrive at the same order, so that no two runs
// delete each other's snapshots.
func newestFirst(list []Snapshot) []Snapshot {
	return slices.SortedFunc(slices.Values(list), func(a, b Snapshot) int {
		return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(b.Revision, a.Revision), strings.Compare(b.File.Name, a.File.Name))
	})
}
