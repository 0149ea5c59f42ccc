package seed

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

// Notes are files in member/, so they move with the data. Only their names have a meaning.
const replacedPrefix = "etcdinit-replaced-by-"

// Notes are findings of earlier runs about a member's data.
type Notes struct {
	// ReplacedBy are the clusters because of which a start was refused.
	ReplacedBy []types.ID
}

// ReadNotes returns the notes in a data directory that has a member.
func ReadNotes(dataDir string) (Notes, error) {
	entries, err := os.ReadDir(filepath.Join(dataDir, memberDir))
	if err != nil {
		return Notes{}, readError(err)
	}
	var notes Notes
	for _, entry := range entries {
		if text, ok := strings.CutPrefix(entry.Name(), replacedPrefix); ok {
			if id, err := types.IDFromString(text); err == nil {
				notes.ReplacedBy = append(notes.ReplacedBy, id)
			}
		}
	}
	return notes, nil
}

// NoteReplaced records durably that another cluster has taken the place of this member's.
func NoteReplaced(dataDir string, by types.ID) error {
	return writeNote(dataDir, replacedPrefix+by.String(), "etcdinit: this data is not started while cluster "+by.String()+" answers\n")
}

func writeNote(dataDir, name, text string) error {
	h, err := stage.OpenHandle(filepath.Join(dataDir, memberDir))
	if err == nil {
		if err = h.WriteFile(name, text); err == nil || errors.Is(err, fs.ErrExist) {
			err = h.Sync()
		}
		err = errors.Join(err, h.Close())
	}
	if err != nil {
		return failed("cannot write a note in "+dataDir, err)
	}
	return nil
}
