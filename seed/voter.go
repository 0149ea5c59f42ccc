package seed

import "github.com/etcdinit/etcdinit/seed/internal/raftlog"

// WasVoter reports whether the log shows that its member has been a voter. The database cannot tell
// this once the member has applied its own removal. The result is false if etcd 3.4 has purged that
// part of the log. WasVoter reads the whole log and writes nothing.
func WasVoter(st *State) (bool, error) {
	dirs, err := resolvedLayout(st.DataDir, st.WALDir)
	if err != nil {
		return false, err
	}
	l, err := list(dirs)
	if err != nil {
		return false, readError(err)
	}
	voter, err := raftlog.HasVoter(dirs.wal, l.segments, st.MemberID)
	if err != nil {
		return false, &Error{Kind: Damaged, Msg: "cannot read the log in " + dirs.wal, Err: err}
	}
	return voter, nil
}
