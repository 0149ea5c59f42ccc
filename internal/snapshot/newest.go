package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/backup"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/phrase"
)

// Listing.Newest follows this table. "Ours" are the files with the names of `snapshot save`. They are
// ordered by name and never opened. "Others" are the five newest files that begin like a database, also
// after unpacking. The best of them has the highest revision, and then the last name.
//
//	the location has                                                  result
//	no snapshot, but a file that is large enough to be one            refused
//	no snapshot                                                       empty
//	as its newest file one of the others, with no readable revision   refused, naming the one before
//	as its newest file one of the others                              the best of the others and our last
//	an older snapshot with a higher revision than our last            refused, naming both
//	our last, dated in the future                                     the highest revision of its cluster
//	anything else                                                     our last

const (
	// compared is how many files of other tools are compared by revision.
	compared = 5
	// minDatabase is the size of the smallest database.
	minDatabase = 16 << 10
)

// Choice is the result of Listing.Newest.
type Choice struct {
	Name     string // "" if the location is empty
	Before   string // the snapshot to use if that one is damaged; "" if there is none
	Warnings []exit.Message
}

// Newest chooses the snapshot to restore. An error with the status exit.Unusable is final. Any other
// is a failure of the location. onData is called whenever data arrives.
func (l *Listing) Newest(ctx context.Context, now time.Time, onData func()) (Choice, error) {
	if l.single {
		return Choice{Name: l.files[0].Name}, nil
	}
	ours := backup.Snapshots(l.files)
	others, skipped, err := l.others(ctx, onData)
	if err != nil {
		return Choice{}, err
	}
	var choice Choice
	if len(skipped) > 0 {
		choice.Warnings = append(choice.Warnings, exit.Message{
			Msg: "files that are not snapshots are skipped in " + l.source.Name, Details: []string{names(skipped)},
		})
	}
	if len(ours)+len(others) == 0 {
		return choice, l.checkEmpty(skipped)
	}
	var intact []candidate
	for _, c := range others {
		if c.damage == nil {
			intact = append(intact, c)
			continue
		}
		choice.Warnings = append(choice.Warnings, exit.Message{
			Msg: "the damaged snapshot " + l.Path(c.file.Name) + " is skipped", Details: []string{c.damage.Error()},
		})
	}
	if len(ours) > 0 && (len(others) == 0 || !written(others[0].file).After(ours[len(ours)-1].Time)) {
		choice.Name, choice.Before, err = l.lastOfOurs(ours, intact, now)
		return choice, err
	}
	if len(ours) > 0 {
		last, _, err := l.lastOfOurs(ours, nil, now)
		if err != nil {
			return choice, err
		}
		name, _ := backup.ParseName(last)
		intact = append(intact, candidate{file: backup.Entry{Name: last}, revision: name.Revision})
	}
	slices.SortFunc(intact, better)
	ranked := make([]string, 2)
	for i := range min(len(intact), len(ranked)) {
		ranked[i] = intact[i].file.Name
	}
	if newest := others[0]; newest.damage != nil {
		e := unusable("snapshot-unusable", "the newest snapshot is damaged: "+l.Path(newest.file.Name), newest.damage.Error())
		l.AdviseBefore(e, ranked[0])
		return choice, e
	}
	choice.Name, choice.Before = ranked[0], ranked[1]
	return choice, nil
}

// better sorts the highest revision first, and then the last name.
func better(a, b candidate) int {
	return cmp.Or(cmp.Compare(b.revision, a.revision), strings.Compare(b.file.Name, a.file.Name))
}

// others examines the files of other tools, the newest first, until it has enough snapshots.
func (l *Listing) others(ctx context.Context, onData func()) (found []candidate, skipped []backup.Entry, _ error) {
	files := slices.DeleteFunc(slices.Clone(l.files), func(f backup.Entry) bool {
		_, ours := backup.ParseName(f.Name)
		return ours
	})
	slices.SortFunc(files, func(a, b backup.Entry) int {
		return cmp.Or(written(b).Compare(written(a)), strings.Compare(b.Name, a.Name))
	})
	for _, file := range files {
		if len(found) == compared {
			break
		}
		if strings.HasSuffix(file.Name, ".part") { // etcdctl has not finished it
			skipped = append(skipped, file)
			continue
		}
		switch c, err := l.examine(ctx, file, onData); {
		case err != nil:
			return nil, nil, err
		case c == nil:
			skipped = append(skipped, file)
		default:
			found = append(found, *c)
		}
	}
	return found, skipped, nil
}

// written prefers the time in a file's name, because a copy of a folder changes the modification times.
func written(file backup.Entry) time.Time {
	if taken, ok := Taken(file.Name); ok {
		return taken
	}
	return file.Modified
}

// checkEmpty refuses a location whose files may be snapshots in an unknown format.
func (l *Listing) checkEmpty(skipped []backup.Entry) error {
	large := slices.DeleteFunc(slices.Clone(skipped), func(f backup.Entry) bool { return f.Size < minDatabase })
	if len(large) == 0 {
		return nil
	}
	e := unusable("snapshot-unusable", l.source.Name+" is not empty, but none of its files is a snapshot", exit.Detail("files", names(large)))
	e.Hints = []string{
		"if a snapshot is encrypted, or packed with something other than gzip, zstd or zip, unpack it first",
		"otherwise use a location of its own for the snapshots",
	}
	return e
}

// lastOfOurs returns our newest snapshot, unless an older one has more data.
func (l *Listing) lastOfOurs(ours []backup.Snapshot, older []candidate, now time.Time) (name, before string, _ error) {
	last := ours[len(ours)-1]
	if last.Time.After(now) { // a clock is wrong, but the revisions of a cluster only grow
		for _, s := range ours {
			if s.ClusterID == last.ClusterID && s.Revision > last.Revision {
				last = s
			}
		}
	}
	rivals, cluster := slices.Clone(older), map[string]string{}
	for _, s := range ours {
		if s.ClusterID != last.ClusterID {
			rivals, cluster[s.File.Name] = append(rivals, candidate{file: s.File, revision: s.Revision}), s.ClusterID.String()
		} else if s.File.Name < last.File.Name {
			before = s.File.Name
		}
	}
	if newest, s, found := backup.Outranked(ours); found && !newest.Time.After(now) { // also of the same cluster ID
		rivals, cluster[s.File.Name] = append(rivals, candidate{file: s.File, revision: s.Revision}), s.ClusterID.String()
	}
	if len(rivals) == 0 {
		return last.File.Name, before, nil
	}
	rival := slices.MinFunc(rivals, better)
	if rival.revision <= last.Revision {
		return last.File.Name, cmp.Or(before, rival.file.Name), nil
	}
	describe := func(name, cluster string, revision int64) string {
		return fmt.Sprintf("%s (cluster %s, revision %d)", name, cmp.Or(cluster, "unknown"), revision)
	}
	e := unusable("snapshot-ambiguous", "an older snapshot has a higher revision than the newest in "+l.source.Name,
		exit.Detail("older", describe(rival.file.Name, cluster[rival.file.Name], rival.revision)),
		exit.Detail("newest", describe(last.File.Name, last.ClusterID.String(), last.Revision)))
	e.Hints = []string{"a cluster may have started empty by accident, two clusters may share this location, or a clock was wrong"}
	l.advise(e, "to restore the older or the newest one", rival.file.Name, last.File.Name)
	return "", "", e
}

// AdviseBefore adds to the error of a damaged snapshot how to restore the one before, if there is one.
func (l *Listing) AdviseBefore(e *exit.Error, before string) {
	if before != "" {
		l.advise(e, "to restore the snapshot before it, which has older data", before)
	}
}

// advise ends a message with the way to restore each of the files.
func (l *Listing) advise(e *exit.Error, lead string, files ...string) {
	switch {
	case l.source.Command == nil:
		paths := make([]string, len(files))
		for i, name := range files {
			paths[i] = l.Path(name)
		}
		e.Hints = append(e.Hints, lead+", set --restore-snapshot (ETCDINIT_RESTORE_SNAPSHOT) on every node to "+strings.Join(paths, " or "))
		return
	case len(files) == 1:
		e.Hints = append(e.Hints, lead+", run on every node:")
	default:
		e.Hints = append(e.Hints, lead+", run one of these commands, the same on every node:")
	}
	for _, name := range files {
		e.Commands = append(e.Commands, l.source.Command(l.Path(name)))
	}
}

func unusable(reason, msg string, details ...string) *exit.Error {
	return &exit.Error{Status: exit.Unusable, Reason: reason, Msg: msg, Details: details}
}

func names(files []backup.Entry) string {
	const shown = 5
	text := phrase.List(files[:min(len(files), shown)], ", ", func(f backup.Entry) string { return f.Name })
	if len(files) > shown {
		text += fmt.Sprintf(" and %d more", len(files)-shown)
	}
	return text
}
