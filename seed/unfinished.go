package seed

import (
	"path/filepath"

	"github.com/etcdinit/etcdinit/seed/internal/raftlog"
	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

// unfinished completes or undoes a commit that was interrupted between its two renames. It was
// not reported to any other member. If it is undone, the disk has its ID again.
func unfinished(dirs layout, st *State, fd *found) error {
	t := &fd.tokens
	if id := t.same(); id != "" {
		if ok, err := sound(dirs, fd, id); err != nil {
			return err
		} else if ok {
			if st.Unused != "" {
				if _, err := moveAside(dirs, st.Unused); err != nil {
					return err
				}
			}
			return settleBound(dirs, t, id, fd.half)
		}
	}
	for _, side := range t.sides() {
		for _, id := range side.ids {
			for _, path := range []string{side.wal(id), side.member(id)} {
				if err := discard(side.side, path); err != nil {
					return err
				}
			}
		}
	}
	if fd.half {
		return removeHalf(dirs)
	}
	return nil
}

// sound reports whether the bound parts and those in their final place are together the
// complete seed of disk id.
func sound(dirs layout, fd *found, id DiskID) (bool, error) {
	t := &fd.tokens
	at := layout{data: t.data.path(id), wal: filepath.Join(t.data.path(id), innerWALDir), separate: dirs.separate}
	if dirs.separate {
		at.wal = t.wal.wal(id)
	}
	if fd.half {
		at.data = dirs.data
	}
	st, _, err := examine(at)
	return err == nil && st.Kind == Valid && st.Pristine && st.Record != nil && st.Record.DiskID == id, err
}

func settleBound(dirs layout, t *tokens, id DiskID, half bool) error {
	if !half {
		if err := clearSkeleton(dirs); err != nil {
			return err
		}
		if err := stage.Rename(t.data.member(id), filepath.Join(dirs.data, memberDir)); err != nil {
			return err
		}
		if err := stage.Sync(dirs.data); err != nil {
			return err
		}
	}
	if dirs.separate {
		if err := stage.Rename(filepath.Join(t.wal.wal(id), raftlog.FirstSegment), filepath.Join(dirs.wal, raftlog.FirstSegment)); err != nil {
			return err
		}
		if err := stage.Sync(dirs.wal); err != nil {
			return err
		}
	}
	if err := spend(t); err != nil || !dirs.separate {
		return err
	}
	return removeDurably(filepath.Join(dirs.data, halfFile))
}
