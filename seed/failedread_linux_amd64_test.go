package seed_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"golang.org/x/sys/unix"

	"github.com/etcdinit/etcdinit/internal/testkit/ci"
	"github.com/etcdinit/etcdinit/seed"
	"github.com/etcdinit/etcdinit/seed/internal/snapfile"
)

// readCase is a directory in which the system calls of some readers fail.
type readCase struct {
	name    string
	walDir  string // below the root; "" for the default
	arrange func(*testing.T, seed.Spec)
	readers []string
	shows   string // a part of the first reader's result, which proves that the case is what its name says
	sample  string // matches the calls of the first reader that also fail outside the stage crash
}

func readCases() []readCase {
	inspect := []string{readInspect}
	return []readCase{
		{
			name: "a member", arrange: usedMember, shows: `Kind "valid"`,
			readers: []string{readVerify, readIdentify, readPosition, readAuth},
			sample:  `^(openat|flock|fstat|read) .*(db|wal|json) #[12]$|^pread64 .*db #[14]$`,
		},
		{
			name: "a member of etcd 3.5", arrange: memberOf35, shows: "http://moved",
			readers: []string{readInspect, readVoters, readV2}, sample: `^pread64 .*snap #1$`,
		},
		{name: "a restore by etcdctl 3.4", arrange: restoredBy34, readers: inspect, shows: `Kind "valid"`},
		{
			name: "a database ahead of its log", arrange: databaseAhead, readers: []string{readPosition}, shows: `"index":20`,
			sample: `^pread64 .*db #[14]$`,
		},
		{
			name: "a torn record", arrange: tornRecord, readers: []string{readCheck}, shows: `Kind "valid"`,
			sample: `^pread64 .*wal #1$`,
		},
		{
			name: "an undone installation", arrange: undoneInstallation, readers: []string{readCheck}, shows: "ends at revision 7",
			sample: `^openat .*snap\.db #1$`,
		},
		{name: "a joining member", walDir: "wal", arrange: joining, readers: inspect, shows: "Pending true"},
		{name: "a wal-dir that links to the default", walDir: "link", arrange: linkedWALDir, readers: inspect, shows: `Kind "valid"`},
		{name: "an emptied database", arrange: databaseWith(""), readers: inspect, shows: "LogAlone true"},
		{name: "a damaged database", arrange: databaseWith("garbage"), readers: inspect, shows: "Rebuildable true"},
		{name: "a lost log", arrange: lostLog, readers: inspect, shows: "LogLost true"},
		{name: "an unused database", arrange: unusedDatabase, readers: inspect, shows: `Kind "empty"`},
		{name: "a seed without its log", walDir: "wal", arrange: halfSeed, readers: inspect, shows: `Kind "empty"`},
		{name: "a withdrawn seed", arrange: withdrawnSeed, readers: inspect, shows: "Withdrawn ["},
		{name: "a volume that is not mounted", arrange: danglingLink, readers: inspect, shows: "Misplaced true"},
		{
			name: "a committed recovery", arrange: committedRecovery, readers: inspect, shows: `RecoveryDir "/`,
			sample: `^newfstatat .*rebirth/data/member #1$`,
		},
		{
			name: "a snapshot", arrange: usedMember, readers: []string{readSnapshot}, shows: `"revision":7`,
			sample: `^pread64 .* #(1|20)$`,
		},
	}
}

func databaseOf(spec seed.Spec) string { return filepath.Join(spec.DataDir, "member", "snap", "db") }

// addKey writes a key that is too large for an inline bucket.
func addKey(t *testing.T, dataDir string, revision uint64) {
	t.Helper()
	key := append(binary.BigEndian.AppendUint64(nil, revision), "_\x00\x00\x00\x00\x00\x00\x00\x00"...)
	value := append([]byte("\x0a\x80\x20"), bytes.Repeat([]byte{'k'}, 4096)...)
	edit(t, dataDir, func(tx *bolt.Tx) error { return tx.Bucket(schema.Key.Name()).Put(key, value) })
}

// usedMember has two segments, and two meta pages with different versions.
func usedMember(t *testing.T, spec seed.Spec) {
	t.Helper()
	mustApply(t, spec)
	writeSteps(t, spec.DataDir, entries(4, 9, 1), cutAfter(commitTo(9)), entries(10, 15, 1), commitTo(15))
	addKey(t, spec.DataDir, 7)
	setApplied(t, spec.DataDir, 15, "3.6.0")
}

// memberOf35 has a peer whose URL only the .snap file has right.
func memberOf35(t *testing.T, spec seed.Spec) {
	t.Helper()
	mustApply(t, spec)
	writeSteps(t, spec.DataDir, entries(4, 6, 1), commitTo(6), snapshotRecord(6))
	setApplied(t, spec.DataDir, 6, "3.5.0")
	edit(t, spec.DataDir, func(tx *bolt.Tx) error {
		err := tx.Bucket(schema.Meta.Name()).Put(schema.MetaTermKeyName, binary.BigEndian.AppendUint64(nil, 2))
		return errors.Join(err, storeMember(tx, memberAt(0xa, "added")))
	})
	cluster := snapfile.Cluster{Members: []*membership.Member{memberAt(0xa, "moved")}}
	require.NoError(t, snapfile.WritePoint(filepath.Dir(databaseOf(spec)), cluster, 6, 2, nil))
}

func restoredBy34(t *testing.T, spec seed.Spec) {
	t.Helper()
	mustApply(t, spec)
	writeSteps(t, spec.DataDir, endRestore34)
	edit(t, spec.DataDir, func(tx *bolt.Tx) error { return storeMember(tx, memberAt(0xa, "old")) })
}

func databaseAhead(t *testing.T, spec seed.Spec) {
	t.Helper()
	usedMember(t, spec)
	setApplied(t, spec.DataDir, 20, "3.6.0")
}

func tornRecord(t *testing.T, spec seed.Spec) {
	t.Helper()
	mustApply(t, spec)
	writeSteps(t, spec.DataDir, entries(4, 4, 16<<10))
	overwrite(t, segmentsOf(t, spec.DataDir)[0], 8<<10, make([]byte, 512))
}

func undoneInstallation(t *testing.T, spec seed.Spec) {
	t.Helper()
	leader := trio(t.TempDir(), "m1")
	mustApply(t, leader)
	addKey(t, leader.DataDir, 50)
	mustApply(t, spec)
	received := filepath.Join(spec.DataDir, "member", "snap", "000000000000005a.snap.db")
	write(t, received, string(readAll(t, databaseOf(leader))))
	writeSteps(t, spec.DataDir, snapshotRecord(90), commitTo(90))
	setApplied(t, spec.DataDir, 90, "3.7.0")
	addKey(t, spec.DataDir, 7)
}

func joining(t *testing.T, spec seed.Spec) {
	t.Helper()
	mustJoin(t, spec)
}

func linkedWALDir(t *testing.T, spec seed.Spec) {
	t.Helper()
	mustApply(t, trio(spec.DataDir, spec.Self))
	require.NoError(t, os.Symlink(filepath.Join(spec.DataDir, "member", "wal"), spec.WALDir))
}

func databaseWith(content string) func(*testing.T, seed.Spec) {
	return func(t *testing.T, spec seed.Spec) {
		mustApply(t, spec)
		write(t, databaseOf(spec), content)
	}
}

func lostLog(t *testing.T, spec seed.Spec) {
	t.Helper()
	mustApply(t, spec)
	remove(t, segmentsOf(t, spec.DataDir)[0])
}

func unusedDatabase(t *testing.T, spec seed.Spec) {
	t.Helper()
	bareDB(t, spec.DataDir, "meta")
}

func halfSeed(t *testing.T, spec seed.Spec) {
	t.Helper()
	mustApply(t, spec)
	remove(t, filepath.Join(spec.WALDir, firstSegment))
	write(t, filepath.Join(spec.DataDir, "member", "etcdinit-no-wal-yet"), "")
}

func withdrawnSeed(t *testing.T, spec seed.Spec) {
	t.Helper()
	mustSeedPending(t, spec)
	_, err := withdraw(spec.DataDir, spec.WALDir)
	require.NoError(t, err)
	mustPrepare(t, spec)
}

func danglingLink(t *testing.T, spec seed.Spec) {
	t.Helper()
	require.NoError(t, os.Symlink("missing", spec.DataDir))
}

func committedRecovery(t *testing.T, spec seed.Spec) {
	t.Helper()
	stageRecoveryOfOldData(t, spec)
}

// readFailure returns the error for the call with this number. The code treats these errors alike, so each
// call gets only one of them.
func readFailure(number int) syscall.Errno {
	errnos := []syscall.Errno{syscall.EIO, syscall.ENOMEM, syscall.ESTALE, syscall.ENFILE, syscall.EUCLEAN}
	return errnos[number%len(errnos)]
}

// worthFailing leaves out the calls that close a directory, because os.ReadDir ignores their result.
func worthFailing(c *call) bool {
	return c.nr != unix.SYS_CLOSE || filepath.Ext(c.path) == ".wal" || filepath.Ext(c.path) == ".snap"
}

// TestFailedReads fails each system call of a reader in turn. The result is then the true one, or an
// error that names the failure. Outside the stage crash, only a sample of the calls fails.
func TestFailedReads(t *testing.T) {
	ci.AlsoIn(ci.Crash)
	short(t)
	all := ci.In(ci.Crash)
	for _, tt := range readCases() {
		if !all && tt.sample == "" {
			continue
		}
		t.Run(tt.name, func(t *testing.T) {
			root := scratch(t)
			spec := trio(filepath.Join(root, "data"), "m2")
			if tt.walDir != "" {
				spec.WALDir = filepath.Join(root, tt.walDir)
			}
			tt.arrange(t, spec)
			if !all {
				tt.readers = tt.readers[:1]
			}
			for i, name := range tt.readers {
				h := helper{Spec: spec, Umask: -1, Do: name, Reads: true}
				truth := trace(t, h, root, action{})
				if i == 0 {
					require.Contains(t, truth.stderr, tt.shows)
				}
				sample := regexp.MustCompile(tt.sample)
				tried := 0
				for number, c := range truth.calls {
					if worthFailing(c) && (all || sample.MatchString(c.key)) {
						failRead(t, h, root, action{key: c.key, fail: readFailure(number)}, truth)
						tried++
					}
				}
				assert.NotZero(t, tried, name)
			}
		})
	}
}

func failRead(t *testing.T, h helper, root string, act action, truth traced) {
	t.Helper()
	t.Run(h.Do+" with a failed "+act.key, func(t *testing.T) {
		t.Parallel()
		got := trace(t, h, root, act)
		require.True(t, got.hit, "the call was never made")
		if got.status == truth.status && got.stderr == truth.stderr {
			return
		}
		// A snapshot's file that cannot be opened or streamed is a wrong argument.
		wrongArgument := h.Do == readSnapshot && strings.HasPrefix(got.stderr, "cannot read the snapshot")
		if !wrongArgument {
			require.Equal(t, 10+int(seed.Write), got.status, "got:\n%s\n\nwithout the failure:\n%s", got.stderr, truth.stderr)
		}
		assert.Contains(t, got.stderr, "cannot read ")
		assert.Contains(t, got.stderr, root)
		assert.Contains(t, got.stderr, act.fail.Error())
	})
}

// TestFailedReadsOfFinishRecovery: the swap of a recovery loses neither the old data nor the new, and blames neither.
func TestFailedReadsOfFinishRecovery(t *testing.T) {
	ci.AlsoIn(ci.Crash)
	short(t)
	all := ci.In(ci.Crash)
	sc := scenario{layout: 1, do: stepFinish}
	run := sc.arrange(t)
	run.Reads = true
	calls := trace(t, run.helper, run.root, action{}).calls
	lastLookup := ""
	for _, c := range calls {
		if c.nr == unix.SYS_NEWFSTATAT && strings.HasSuffix(c.path, recoveryDir+"/"+firstSegment) {
			lastLookup = c.key
		}
	}
	require.NotEmpty(t, lastLookup)
	for number, c := range calls {
		if !worthFailing(c) || (!all && c.key != lastLookup) {
			continue
		}
		t.Run(c.key, func(t *testing.T) {
			t.Parallel()
			run := sc.arrange(t)
			run.Reads = true
			got := trace(t, run.helper, run.root, action{key: c.key, fail: readFailure(number)})
			require.True(t, got.hit, "the call was never made")
			// A lock that cannot be verified counts as held, which is retried too.
			assert.Contains(t, []int{0, 10 + int(seed.Write), 10 + int(seed.Busy)}, got.status, got.stderr)
			finishesRecovery(t, run.Spec, run.old)
		})
	}
}
