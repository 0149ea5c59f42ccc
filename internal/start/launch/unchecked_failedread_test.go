//go:build unix

package launch

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
)

func TestFailedReadLowersNoGuardOfAnEmptyDisk(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name  string
		start Unchecked
		stops bool
	}{
		{name: "no guard"},
		{name: "a missing marker file", start: Unchecked{Marker: "mounted", Timeout: time.Millisecond}, stops: true},
		{name: "a wrong value", start: Unchecked{WrongValue: errors.New("wrong")}, stops: true},
		{name: "a setting for an empty disk", start: Unchecked{EmptyDiskSetting: "--restore-snapshot"}, stops: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			// No system call can follow a link to such a long name.
			require.NoError(t, os.Symlink(strings.Repeat("x", 300), filepath.Join(dir, "member")))
			tt.start.Etcd = &etcdconf.Config{DataDir: dir}
			tt.start.Program.Log = zap.NewNop()
			tt.start.OnWait = func(progress.Wait) {}

			err := tt.start.CheckEmptyDisk(t.Context())

			assert.Equal(t, tt.stops, exit.IsFailedRead(err), "%v", err)
		})
	}
}
