package seed

import (
	"path/filepath"

	"github.com/etcdinit/etcdinit/seed/internal/stage"
)

// OnVolume reports whether a file with the given name exists on the data directory's volume, either in
// the directory itself or in a parent up to the root of the volume. Parents are searched because the
// data directory is often a subdirectory of its volume. The data directory need not exist yet.
//
// If the volume is not mounted, its file is not found, regardless of what else the underlying directory
// contains. A file in / is ignored, because the search ends there when the volume is missing, and /
// often has its own lost+found.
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
