package app

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestChownTakesOnlyEtcdsFiles(t *testing.T) {
	root := realPath(t.TempDir())
	for _, dir := range []string{"/data/member/snap", "/shared/postgres", "/wal"} {
		require.NoError(t, os.MkdirAll(root+dir, 0o700))
	}
	require.NoError(t, os.Symlink("data", root+"/link"))
	short := strings.NewReplacer(root, "", fmt.Sprintf("%d:%d", os.Geteuid(), os.Getegid()), "etcd")
	for name, tt := range map[string]struct{ denied, data, wal, want string }{
		"root's data":        {"/data/member/snap", "/data", "/wal", "chown etcd /data; chown -R etcd /data/member"},
		"root's directory":   {"/data", "/data", "/wal", "chown etcd /data; chown -R etcd /data/member"},
		"a link":             {"/link/member", "/link", "/wal", "chown etcd /data; chown -R etcd /data/member"},
		"a shared directory": {"/shared", "/shared", "/wal", "chown etcd /shared"},
		"root's WAL":         {"/wal", "/data", "/wal", "chown -R etcd /wal"},
		"a missing wal-dir":  {"/shared", "/data", "/shared/wal", ""},
		"a missing data-dir": {"/shared", "/shared/etcd", "/wal", ""},
	} {
		commands := chownCommands(root+tt.denied, root+tt.data, root+tt.wal)
		assert.Equal(t, tt.want, short.Replace(strings.Join(commands, "; ")), name)
	}
}
