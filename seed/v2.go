package seed

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/etcdinit/etcdinit/seed/internal/raftlog"
	"github.com/etcdinit/etcdinit/seed/internal/snapfile"
)

// HasV2Data reports whether the directory that st describes holds keys of etcd's v2 API, which 3.4
// and 3.5 serve with enable-v2. These keys are not in the database, so a member that is built from
// the database alone loses them.
//
// It looks for keys in the newest intact .snap file, and for v2 writes in the log after that file. A
// key that is written and later deleted in the log is still reported. HasV2Data may read the entire
// log, and does not write anything. If it returns an error, it is unknown whether there is v2 data.
func HasV2Data(st *State) (bool, error) { return hasV2Data(st, true) }

// HasListedV2Data is like [HasV2Data], but ignores hidden keys in a .snap file, whose names begin with
// an underscore. etcd 3.6 does not detect hidden keys.
func HasListedV2Data(st *State) (bool, error) { return hasV2Data(st, false) }

func hasV2Data(st *State, hidden bool) (bool, error) {
	dirs, err := resolvedLayout(st.DataDir, st.WALDir)
	if err != nil {
		return false, err
	}
	l, err := list(dirs)
	if err != nil {
		return false, readError(err)
	}
	var has bool
	var after uint64
	for _, name := range slices.Backward(l.snapFiles) {
		has, after, err = snapfile.HasV2Keys(filepath.Join(dirs.data, snapDir, name), hidden)
		if !errors.Is(err, snapfile.ErrCorrupt) { // etcd also falls back to an older file
			break
		}
	}
	if err == nil && !has {
		has, err = raftlog.HasV2Writes(dirs.wal, l.segments, after)
	}
	if err != nil {
		return false, damagedUnlessUnread("cannot search "+dirs.data+" for v2 keys", err)
	}
	return has, nil
}
