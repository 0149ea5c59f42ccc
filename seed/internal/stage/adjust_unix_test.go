//go:build unix

package stage

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// mounted is an entry on a mount that returns the given errors for chmod and chown.
type mounted struct {
	*os.File
	chmod, chown error
}

func (m mounted) Chmod(mode fs.FileMode) error {
	if m.chmod != nil {
		return m.chmod
	}
	return m.File.Chmod(mode)
}

func (m mounted) Chown(int, int) error { return m.chown }

func TestMountDictatesModesOrOwners(t *testing.T) {
	t.Parallel()
	info, err := os.Stat(t.TempDir())
	require.NoError(t, err)
	me, _ := OwnerOf(info)
	stranger := &Owner{UID: me.UID + 1, GID: me.GID + 1}
	colleague := &Owner{UID: me.UID + 1, GID: me.GID}
	otherGroup := &Owner{UID: me.UID, GID: me.GID + 1}
	pod := access{shared: true, gid: me.GID}
	const denied, failed = syscall.EPERM, syscall.EIO
	for name, row := range map[string]struct {
		mode               fs.FileMode
		etcd               *Owner
		parent             access
		chmod, chown, want error
		notAsRoot          bool
	}{
		"open to all":             {mode: 0o777, chmod: denied},
		"a directory open to all": {mode: fs.ModeDir | 0o777, chmod: denied},
		"no chmod at all":         {mode: 0o644, chmod: syscall.ENOSYS},
		"read-only":               {mode: 0o444, chmod: denied, want: denied, notAsRoot: true},
		"chmod meets a bad disk":  {mode: 0o777, chmod: failed, want: failed},

		"this user, another group": {mode: 0o600, etcd: otherGroup, chown: denied},
		"a group without a number": {mode: 0o600, etcd: otherGroup, chown: syscall.EINVAL},
		"chown meets a bad disk":   {mode: 0o777, etcd: otherGroup, chmod: denied, chown: failed, want: failed},

		"another user may write":     {mode: 0o666, etcd: stranger, chmod: denied, chown: denied},
		"another user may only read": {mode: 0o664, etcd: stranger, chmod: denied, chown: denied, want: denied},
		"another user cannot enter":  {mode: fs.ModeDir | 0o776, etcd: stranger, chmod: denied, chown: denied, want: denied},
		"chmod has locked etcd out":  {mode: 0o666, etcd: stranger, chown: denied, want: denied},
		"etcd's group may write":     {mode: 0o660, etcd: colleague, chmod: denied, chown: denied},
		"etcd's group is excluded":   {mode: 0o606, etcd: colleague, chmod: denied, chown: denied, want: denied},

		"fsGroup may write":     {mode: 0o666, parent: pod, chmod: denied},
		"fsGroup may only read": {mode: 0o640, parent: pod, chmod: denied, want: denied},
		"fsGroup is not the group": {
			mode: 0o600, parent: access{shared: true, gid: otherGroup.GID}, etcd: otherGroup, chown: denied, want: denied,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if row.notAsRoot && os.Geteuid() == 0 {
				t.Skip("root may write any file")
			}
			path := t.TempDir()
			if !row.mode.IsDir() {
				path = filepath.Join(path, "db")
				require.NoError(t, os.WriteFile(path, nil, 0o600))
			}
			require.NoError(t, os.Chmod(path, row.mode.Perm()))
			f, err := os.Open(path)
			require.NoError(t, err)
			defer f.Close()
			err = adjust(mounted{File: f, chmod: row.chmod, chown: row.chown}, row.parent, row.etcd)
			assert.ErrorIs(t, err, row.want)
		})
	}
}
