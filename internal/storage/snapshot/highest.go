package snapshot

import (
	"context"
	"slices"
)

// Highest is the snapshot with the highest revision among some. The zero value means that there is none.
type Highest struct {
	Path     string
	Revision int64
}

// Max returns the one with the higher revision, and h in a tie.
func (h Highest) Max(other Highest) Highest {
	if other.Revision > h.Revision {
		return other
	}
	return h
}

// HighestByName compares the snapshots that `snapshot save` wrote. It opens no file. A source that
// names one file is no location, and has no result.
func (l *Listing) HighestByName() (highest Highest) {
	if l.single {
		return highest
	}
	for _, s := range slices.Backward(l.Ours()) {
		if s.Revision > highest.Revision {
			highest = Highest{Path: l.Path(s.File.Name), Revision: s.Revision}
		}
	}
	return highest
}

// Highest also reads the newest files of other tools. The result has the revision of the snapshot that
// Newest chooses, or the highest of those between which it refuses to choose. After an error, the result
// is that of HighestByName.
func (l *Listing) Highest(ctx context.Context) (Highest, error) {
	highest := l.HighestByName()
	if l.single {
		return highest, nil
	}
	others, _, err := l.examineOthers(ctx, comparison{unpacking: ctx, onData: func() {}})
	if err != nil {
		return highest, err
	}
	for _, c := range others {
		if c.problem == nil {
			highest = highest.Max(Highest{Path: l.Path(c.file.Name), Revision: c.revision})
		}
	}
	return highest, nil
}
