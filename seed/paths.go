package seed

import (
	"path/filepath"
	"strings"
)

// exists is for callers to which a failed system call may look like a missing file. Others use lookups.
func exists(path string) bool { return new(lookups).exists(path) }

// nearest is path or its nearest parent that exists.
func nearest(path string) string {
	for !exists(path) && filepath.Dir(path) != path {
		path = filepath.Dir(path)
	}
	return path
}

// resolve follows symbolic links as far as the path can be examined.
func resolve(path string) string { return new(lookups).resolve(path) }

// within reports whether path is dir or is below it.
func within(dir, path string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+string(filepath.Separator))
}
