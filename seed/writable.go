package seed

import (
	"path/filepath"

	"github.com/etcdinit/etcdinit/internal/base/fsaccess"
)

// CheckWritable checks, without writing anything, whether the next step can succeed: writing a disk ID and a
// seed if the directory is Empty, or removing the marker if the seed is pending. It uses only the Owner
// and DatabaseSize fields of spec.
//
// CheckWritable returns the error that Prepare, Apply or Release would return. The kind is Write for a
// read-only file system, missing permissions, insufficient space or the wrong owner, and Busy if
// another run is in progress (see [IsLocked]).
func CheckWritable(st *State, spec Spec) error {
	if st.Kind == Broken || (st.Kind == Valid && !st.Pending) {
		return nil
	}
	dirs, err := resolvedLayout(st.DataDir, st.WALDir)
	if err != nil {
		return err
	}
	a := activity{verb: "seeding", dataDir: dirs.data}
	if st.Kind == Valid {
		a.verb = "releasing"
		return a.explain(fsaccess.Dir(filepath.Join(dirs.data, memberDir)))
	}
	for _, dir := range dirs.all() {
		if err := a.explain(fsaccess.Dir(dir)); err != nil {
			return err
		}
	}
	if err := dirs.checkSpace(max(leastRoom(), spec.DatabaseSize)); err != nil {
		return a.explain(err)
	}
	if err := ownable(dirs, spec.Owner); err != nil {
		return err
	}
	return a.explain(unlocked(dirs))
}
