//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The block that moves data aside must work on a disk that has failed, and still protect a member that runs.
func TestManualMovesUnreadableDataAside(t *testing.T) {
	t.Parallel()
	a := &admin{site: newSite(t, firstClusterSetup), t: t}
	a.lab.Tool("strace") // Without it, the test is skipped.
	a.install(a)
	steps := a.read(recoveryPage + "#move-a-members-data-aside")
	block := a.asideCommands(a.dataDir, a.walDir)
	member := a.dataDir + "/member"
	unreadableLog := diskFault{calls: "read,pread64", file: member + "/wal/0000000000000000-0000000000000000.wal"}
	unreadableDatabase := diskFault{calls: "openat", file: member + "/snap/db"}

	// inspect stops at the log, and so does not notice that etcd runs. Only the lock shows that.
	inspected := a.try(unreadableLog.around("etcdinit inspect --data-dir "+a.dataDir), a.members[0])
	require.Equal(t, 31, inspected.Status, output(inspected))
	wrongPort := a.fill(block, ":2380", ":2390")
	a.wantRefusal(unreadableLog.around(wrongPort), a.members[0])

	const checksums = "find . -type f -exec sha256sum {} + | sort"
	for i, fault := range []diskFault{unreadableLog, unreadableDatabase} {
		h := a.members[i]
		a.run(steps.Inline("systemctl stop etcd"), h)
		before := a.run("cd "+member+"; "+checksums, h)
		result := a.try(fault.around(block), h)
		require.Zero(t, result.Status, output(result))
		require.Contains(t, output(result), "input/output error")

		a.run(fault.around(block), h) // The reader pastes twice.
		a.run("test ! -e "+member, h)
		require.Equal(t, before, a.run("cd "+member+".aside-*/member; "+checksums, h))
	}
}

// diskFault makes system calls on one file fail with EIO.
type diskFault struct {
	calls string
	file  string
}

// around returns commands that run these commands under the fault.
func (f diskFault) around(commands string) string {
	strace := fmt.Sprintf("strace -f -qq -o /dev/null -P %s -e trace=%s -e inject=%[2]s:error=EIO", f.file, f.calls)
	return strace + " sh <<'END'\n" + strings.TrimSpace(commands) + "\nEND\n"
}
