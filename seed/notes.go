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

// Notes holds what earlier runs recorded about a member's data.
type Notes struct {
	// ReplacedBy lists the clusters that were found to have replaced this member's cluster, which
	// prevented the member from starting.
	ReplacedBy []types.ID
}

// ReadNotes returns the notes in a data directory that contains a member.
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

// NoteReplaced durably records that another cluster has replaced this member's cluster.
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
