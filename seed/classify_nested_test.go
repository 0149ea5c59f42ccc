package seed_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/seed"
)

// A folder of data that was moved aside also has the data that a restore in place has discarded.
func TestNestedDataIsNamedBeforeDiscardedData(t *testing.T) {
	t.Parallel()
	for _, sibling := range []string{"etcdinit-before-rebirth-abc", "backup"} {
		t.Run(sibling, func(t *testing.T) {
			dataDir := t.TempDir()
			aside := filepath.Join(dataDir, "member.aside-1234")
			mustApply(t, trio(aside, "m1"))
			mustApply(t, trio(filepath.Join(aside, sibling), "m1"))
			require.NoError(t, os.Rename(aside, filepath.Join(dataDir, "member")))

			st, err := seed.Inspect(dataDir, "")

			require.NoError(t, err)
			assert.Equal(t, seed.Broken, st.Kind)
			assert.Contains(t, st.Reason, filepath.Join(dataDir, "member", "member")+" contains etcd's data")
		})
	}
}
