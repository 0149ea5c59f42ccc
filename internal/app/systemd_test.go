package app

import (
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

func TestReadOnlyPathInAUnit(t *testing.T) {
	for _, tt := range []struct {
		cause   error
		environ []string
		want    bool
	}{
		{syscall.EROFS, []string{"INVOCATION_ID=1"}, true},
		{syscall.EROFS, nil, false},
		{syscall.EACCES, []string{"INVOCATION_ID=1"}, false},
	} {
		a := &app{Environ: tt.environ}
		err := &exit.Error{Status: exit.Write, Err: &fs.PathError{Op: "open", Path: "/srv/snapshots", Err: tt.cause}}
		if hints := strings.Join(a.unitHints(err), "\n"); strings.Contains(hints, "ReadWritePaths=") != tt.want {
			t.Errorf("%v with %v: got the hints %q", tt.cause, tt.environ, hints)
		}
	}
}
