package seed

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/etcdinit/etcdinit/seed/internal/raftlog"
	"github.com/etcdinit/etcdinit/seed/internal/snapfile"
)

// WasVoter reports whether the log or a .snap file shows that this member has been a voter. The
// database no longer records this once the member has applied its own removal. WasVoter reads the
// entire log, and does not write anything.
func WasVoter(st *State) (bool, error) {
	known, _, err := raftVoters(st)
	return slices.Contains(known, uint64(st.MemberID)), err
}

// raftVoters returns the members that the log or a .snap file has as voters at any time, and whether
// an intact .snap file was found.
func raftVoters(st *State) (known []uint64, hasFile bool, err error) {
	dirs, err := resolvedLayout(st.DataDir, st.WALDir)
	if err != nil {
		return nil, false, err
	}
	l, err := list(dirs)
	if err != nil {
		return nil, false, readError(err)
	}
	if known, err = raftlog.Voters(dirs.wal, l.segments); err != nil {
		return nil, false, damagedUnlessUnread("cannot read the log in "+dirs.wal, err)
	}
	for _, name := range l.snapFiles {
		switch voters, err := snapfile.Voters(filepath.Join(dirs.data, snapDir, name)); {
		case err == nil:
			known = append(known, voters...)
			hasFile = true
		case !errors.Is(err, snapfile.ErrCorrupt): // etcd skips a corrupt file
			return nil, false, readError(err)
		}
	}
	return known, hasFile, nil
}
