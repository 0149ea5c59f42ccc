package app

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/base/fsaccess"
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

func TestMayHoldData(t *testing.T) {
	root := realPath(t.TempDir())
	for _, dir := range []string{"/volume/data/member/snap", "/empty", "/wal", "/tls"} {
		require.NoError(t, os.MkdirAll(root+dir, 0o700))
	}
	for name, tt := range map[string]struct {
		denied, data string
		want         bool
	}{
		"a member's files":   {denied: "/volume/data/member/snap", data: "/volume/data", want: true},
		"the data directory": {denied: "/volume/data", data: "/volume/data", want: true},
		"its parent":         {denied: "/volume", data: "/volume/data", want: true},
		"wal-dir":            {denied: "/wal", data: "/volume/data", want: true},
		"another directory":  {denied: "/tls", data: "/volume/data"},
		"an empty volume":    {denied: "/empty", data: "/empty"},
	} {
		assert.Equal(t, tt.want, mayHoldData(root+tt.denied, root+tt.data, root+"/wal"), name)
	}
}

func TestPodIsToldToRunAsRootOnlyForRootsData(t *testing.T) {
	if owner, _, known := fsaccess.OwnerOf("/"); !known || owner != 0 {
		t.Skip("the test needs a directory of root")
	}
	dataDir := t.TempDir()
	denied := &fs.PathError{Op: "open", Path: "/", Err: fs.ErrPermission}
	firstHint := func(uid int) string { return podPermissionHints(denied, uid, dataDir, "", false)[0] }
	assert.Contains(t, firstHint(65532), "set fsGroup", "an empty volume")

	require.NoError(t, os.Mkdir(dataDir+"/member", 0o700))
	assert.Contains(t, firstHint(65532), "if etcd runs as root, set runAsUser: 0")
	assert.Contains(t, firstHint(0), "set fsGroup", "a process that is root already")
}
