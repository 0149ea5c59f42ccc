package seed

import (
	"path/filepath"

	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

// OnVolume reports whether the volume of a data directory has a file with this name: in the
// directory itself, or in one above it, up to the volume's root. Many data directories are a folder
// of their volume. The directory need not exist yet. If the volume is not mounted, its file is not
// there, whatever else the directory below the mount point has. A file in / does not count: the
// search ends there when the volume is missing, and / often has its own lost+found.
func OnVolume(dataDir, name string) bool {
	dir, err := filepath.Abs(dataDir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(nearest(dir))
	}
	for err == nil && dir != filepath.Dir(dir) {
		if exists(filepath.Join(dir, name)) {
			return true
		}
		above := filepath.Dir(dir)
		if same, serr := stage.SameDevice(dir, above); serr != nil || !same {
			return false
		}
		dir = above
	}
	return false
}
