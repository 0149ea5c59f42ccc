package restartcheck

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/seed"
)

func TestRealMembersAreUnknownAfterAFailedRead(t *testing.T) {
	t.Parallel()
	state := &seed.State{DataDir: t.TempDir(), Members: []seed.Member{{ID: 1}}}
	// No system call can follow a link to such a long name.
	require.NoError(t, os.Symlink(strings.Repeat("x", 300), filepath.Join(state.DataDir, "member")))

	members, err := membersKnownToRaft(state)

	assert.Equal(t, exit.Write, exit.Of(err))
	assert.Equal(t, state.Members, members)
}
