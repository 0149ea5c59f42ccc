package seed

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

// joinedNote is the file that marks what a join has moved aside, once that join is over.
const joinedNote = "etcdinit-join-completed"

// UnfinishedJoinDirs returns the directories from [SetAsideDirs] and [NotJoinedDirs] that
// [NoteJoinCompleted] has not marked.
func UnfinishedJoinDirs(st *State) []string {
	return slices.DeleteFunc(slices.Concat(SetAsideDirs(st), NotJoinedDirs(st)), func(dir string) bool {
		return exists(filepath.Join(dir, joinedNote))
	})
}

// NoteJoinCompleted durably records in each directory from [UnfinishedJoinDirs] that the node has since
// become a member. The directories keep their names and their data. NoteJoinCompleted does nothing
// unless st is Valid and not pending.
func NoteJoinCompleted(st *State) error {
	if st.Kind != Valid || st.Pending {
		return nil
	}
	var errs []error
	for _, dir := range UnfinishedJoinDirs(st) {
		if info, err := os.Lstat(dir); err != nil || !info.IsDir() { // no join has made it
			continue
		}
		if err := noteJoined(dir); err != nil {
			errs = append(errs, failed("cannot write a note in "+dir, err))
		}
	}
	return errors.Join(errs...)
}

func noteJoined(dir string) error {
	h, err := stage.OpenHandle(dir)
	if err != nil {
		return err
	}
	err = h.WriteFile(joinedNote, "etcdinit: this node has started as a member since this directory was made\n")
	if err == nil || errors.Is(err, fs.ErrExist) {
		err = h.Sync()
	}
	return errors.Join(err, h.Close())
}
