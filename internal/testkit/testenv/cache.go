package testenv

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"testing"
)

// DependOn makes a change of any file below dir invalidate the test's cached result. Go knows only the files
// that the test's own process opens, and not those of a child such as the compiler or Helm.
//
// Listing the directories is enough, because Go then compares the size and time of each entry.
func DependOn(tb testing.TB, dir string) {
	tb.Helper()
	err := filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		switch {
		case entry != nil && errors.Is(err, fs.ErrNotExist): // Another test has removed its directory.
			return nil
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", ".cache", "bin", "dist"}, entry.Name()):
			return fs.SkipDir
		}
		return nil
	})
	if err != nil {
		tb.Fatal(err)
	}
}
