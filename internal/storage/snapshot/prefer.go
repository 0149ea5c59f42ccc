package snapshot

import (
	"cmp"
	"slices"
	"time"

	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
)

// Offer is the snapshot that one node has chosen in its view of a location.
type Offer struct {
	Name     string
	Revision int64 // 0 if it is unknown; the names of `snapshot save` contain it
}

// Prefer returns the name of the offer that Listing.Newest would choose among these files. It returns
// false if there is none, or if Newest would refuse to choose. The order of the offers does not matter.
//
// Newest compares only the latest files of other tools, which the offers do not show. So if one of
// those is involved, the result is also false where a name is much later than that of the best offer.
func Prefer(offers []Offer, now time.Time) (string, bool) {
	var files []snapstore.Entry
	revisions := make(map[string]int64)
	otherTool := false
	for _, o := range offers {
		if _, seen := revisions[o.Name]; !seen {
			files = append(files, snapstore.Entry{Name: o.Name})
		}
		if name, ours := snapstore.ParseName(o.Name); ours {
			o.Revision = name.Revision
		} else {
			otherTool = true
		}
		revisions[o.Name] = max(revisions[o.Name], o.Revision)
	}
	snapstore.SortByName(files) // ours begin with their time
	ranked, ambiguous := rankNames(snapstore.Snapshots(files), now)
	if ambiguous != nil || len(files) == 0 {
		return "", false
	}
	if !otherTool {
		return ranked[0].file.Name, true
	}
	var highest int64
	for _, revision := range revisions {
		highest = max(highest, revision)
	}
	all := make([]candidate, len(files))
	for i, file := range files {
		all[i] = candidate{file: file, revision: cmp.Or(revisions[file.Name], highest)} // without a revision, the name decides
	}
	best := slices.MinFunc(all, compareBestFirst)
	taken := WrittenAt(best.file)
	if !taken.IsZero() && slices.ContainsFunc(files, func(f snapstore.Entry) bool { return WrittenAt(f).Sub(taken) >= clockTolerance }) {
		return "", false
	}
	return best.file.Name, true
}
