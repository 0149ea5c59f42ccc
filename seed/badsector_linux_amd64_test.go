package seed_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/seed"
)

// withBadSector puts a regular file at path whose reads always fail with EIO.
func withBadSector(t *testing.T, path string) {
	t.Helper()
	require.NoError(t, os.RemoveAll(path))
	require.NoError(t, os.Symlink("/proc/self/mem", path)) // Nothing is mapped at address 0.
	if _, err := os.ReadFile(path); !errors.Is(err, syscall.EIO) {
		t.Skipf("this system cannot imitate a bad sector: %v", err)
	}
}

// withFailingLookup puts a link at path that no system call can follow.
func withFailingLookup(t *testing.T, path string) {
	t.Helper()
	require.NoError(t, os.RemoveAll(path))
	require.NoError(t, os.Symlink(strings.Repeat("x", 300), path))
}

func TestUnreadableFileStopsOnlyAMemberThatNeedsIt(t *testing.T) {
	// The test is not parallel, because usedMember changes a variable of etcd's package wal.
	const (
		metadata = "etcdinit-seed.json"
		received = "snap/000000000000005a.snap.db"
	)
	pendingSeed := func(t *testing.T, spec seed.Spec) { mustSeedPending(t, spec) }
	for _, tt := range []struct {
		name    string
		arrange func(*testing.T, seed.Spec)
		spoil   func(*testing.T, string)
		file    string // in member/
		stops   bool
	}{
		{name: "a bad sector in the metadata", arrange: usedMember, spoil: withBadSector, file: metadata},
		{name: "another failure of the metadata", arrange: usedMember, spoil: withFailingLookup, file: metadata, stops: true},
		{name: "the metadata of a pending seed", arrange: pendingSeed, spoil: withBadSector, file: metadata, stops: true},
		{name: "a database that raft never accepted", arrange: usedMember, spoil: withFailingLookup, file: received},
		{name: "a database that raft has accepted", arrange: undoneInstallation, spoil: withFailingLookup, file: received, stops: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			spec := trio(t.TempDir(), "m2")
			tt.arrange(t, spec)
			tt.spoil(t, filepath.Join(spec.DataDir, "member", tt.file))

			_, err := seed.Verify(spec.DataDir, "", false)

			if tt.stops {
				assert.Equal(t, seed.Write, kindOf(err), "%v", err)
				return
			}
			require.NoError(t, err)
			_, err = seed.Identify(spec.DataDir, "")
			assert.NoError(t, err)
		})
	}
}

func TestOptionalFileIsReadAgainAfterADiskFault(t *testing.T) {
	short(t)
	for _, tt := range []struct {
		name    string
		arrange func(*testing.T, seed.Spec)
		nr      uint64
		path    string // a part of the file's path
		fault   syscall.Errno
	}{
		{name: "a raft snapshot", arrange: memberOf35, nr: syscall.SYS_PREAD64, path: ".snap", fault: syscall.EIO},
		{name: "the inode of a raft snapshot", arrange: memberOf35, nr: syscall.SYS_OPENAT, path: ".snap", fault: syscall.EUCLEAN},
		{name: "a withdrawn seed", arrange: withdrawnSeed, nr: syscall.SYS_NEWFSTATAT, path: "/etcdinit-withdrawn-", fault: syscall.EBADMSG},
	} {
		t.Run(tt.name, func(t *testing.T) {
			root := scratch(t)
			spec := trio(filepath.Join(root, "data"), "m2")
			tt.arrange(t, spec)
			h := helper{Spec: spec, Umask: -1, Do: readInspect, Reads: true}
			truth := trace(t, h, root, action{})
			first := slices.IndexFunc(truth.calls, func(c *call) bool { return c.nr == tt.nr && strings.Contains(c.path, tt.path) })
			require.NotEqual(t, -1, first)

			got := trace(t, h, root, action{key: truth.calls[first].key, fail: tt.fault})

			require.True(t, got.hit, "the call was never made")
			assert.Equal(t, truth.stderr, got.stderr)
		})
	}
}
