package seed

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/etcdinit/etcdinit/seed/internal/raftlog"
	"github.com/etcdinit/etcdinit/seed/internal/snapfile"
)

// WasVoter reports whether the log or a .snap file shows that this member has been a voter. The
// database cannot tell this once the member has applied its own removal. WasVoter reads the whole log
// and writes nothing.
func WasVoter(st *State) (bool, error) {
	known, _, err := raftVoters(st)
	return slices.Contains(known, uint64(st.MemberID)), err
}

// Voters returns the voters of st.Members without those that raft has never known. etcdctl 3.4 leaves
// the old members in the database when it restores a snapshot, and etcd ignores them up to 3.5.
// Voters may read the whole log, and writes nothing.
func Voters(st *State) ([]Member, error) {
	voters := slices.DeleteFunc(slices.Clone(st.Members), func(m Member) bool { return m.IsLearner })
	if st.StorageVersion != "" { // from 3.6 on, etcd itself takes the members from the database
		return voters, nil
	}
	known, hasFile, err := raftVoters(st)
	if err != nil || !hasFile || !slices.Contains(known, uint64(st.MemberID)) {
		return voters, err
	}
	return slices.DeleteFunc(voters, func(m Member) bool { return !slices.Contains(known, uint64(m.ID)) }), nil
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
		return nil, false, &Error{Kind: Damaged, Msg: "cannot read the log in " + dirs.wal, Err: err}
	}
	for _, name := range l.snaps {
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
