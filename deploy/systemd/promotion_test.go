package systemd_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// oldSystemctl reports $SUB_STATE, and prints the unit that it restarts. Like systemd before 252, it
// ignores try-restart, because a oneshot service is activating, and not active, until it has finished.
const oldSystemctl = `#!/bin/sh
case $1 in
show) echo "$SUB_STATE" ;;
try-restart) ;;
restart) for unit; do :; done; echo "$unit" ;;
*) exit 1 ;;
esac
`

// A promotion that outlives its etcd waits for the old member ID, so the new member would remain a learner.
func TestOldSystemdRestartsOnlyAWaitingPromotion(t *testing.T) {
	var script string
	for _, line := range lines(t, "promote/etcdinit-promote-wait.service") {
		if quoted, ok := strings.CutPrefix(line, "ExecStartPre=+/bin/sh -c "); ok {
			script = strings.ReplaceAll(strings.Trim(quoted, "'"), "$$", "$")
		}
	}
	require.NotEmpty(t, script)
	bin := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(bin, "systemctl"), []byte(oldSystemctl), 0o700))

	for subState, wantRestarted := range map[string]string{"start": "etcdinit-promote.service\n", "dead": "", "failed": ""} {
		t.Run(subState, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "/bin/sh", "-c", script)
			cmd.Env = []string{"PATH=" + bin, "SUB_STATE=" + subState}
			restarted, err := cmd.Output()
			require.NoError(t, err)
			assert.Equal(t, wantRestarted, string(restarted))
		})
	}
}
