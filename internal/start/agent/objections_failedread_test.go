package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

func TestUnreadableIgnoredDataDirIsNotEmpty(t *testing.T) {
	t.Parallel()
	etcd := &etcdconf.Config{IgnoredDataDir: t.TempDir()}
	require.NoError(t, CheckIgnoredDataDir(etcd))

	// No system call can follow a link to such a long name.
	require.NoError(t, os.Symlink(strings.Repeat("x", 300), filepath.Join(etcd.IgnoredDataDir, "member")))

	assert.Equal(t, exit.Write, exit.Of(CheckIgnoredDataDir(etcd)))
}
