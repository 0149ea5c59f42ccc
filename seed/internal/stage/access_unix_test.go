//go:build unix

package stage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestSharedVolumeKeepsStagedFilesPrivate(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "192.0.2.1")
	volume := t.TempDir()
	if err := os.Chmod(volume, fs.ModeSetgid|0o775); err != nil {
		t.Fatal(err)
	}
	d, err := New(volume)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	member := filepath.Join(volume, "member")
	if err := errors.Join(d.WriteFile("snapshot", "keys"), MakeDir(member, nil)); err != nil {
		t.Fatal(err)
	}
	h, err := OpenHandle(member)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(h.WriteFile("note", "text"), h.Close()); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]fs.FileMode{
		d.Path(""): 0o700, d.Path("snapshot"): 0o600, member: 0o770, filepath.Join(member, "note"): 0o660,
	} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: %v, %v; want mode %v", path, info, err, want)
		}
	}
}
