package diagnosis

import (
	"crypto/sha256"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/clustertest"
	"github.com/etcdinit/etcdinit/internal/testkit/exittest"
	"github.com/etcdinit/etcdinit/seed"
)

func TestOtherByteOrderIsNotCalledDamage(t *testing.T) {
	dir := t.TempDir()
	members := []seed.Member{{Name: "a", PeerURLs: []string{"http://192.0.2.1:2380"}}}
	plan, err := seed.New(seed.Spec{DataDir: dir, Token: "t", Self: "a", Members: members})
	require.NoError(t, err)
	require.NoError(t, plan.Apply(t.Context(), zap.NewNop()))
	refusalOf := func(db []byte) error {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "member", "snap", "db"), db, 0o600))
		state, err := seed.Inspect(dir, "")
		require.NoError(t, err)
		return CheckIntact(state, nil, 3)
	}
	swapped := clustertest.InOtherByteOrder(clustertest.SnapshotOf(t, dir))

	err = refusalOf(swapped[:len(swapped)-sha256.Size])
	exittest.WantRefusal(t, err, exit.Damaged, "damaged", "is from another architecture", "byte order")
	assert.NotContains(t, err.Error(), "is damaged")
	assert.ErrorContains(t, refusalOf(make([]byte, len(swapped))), "is damaged")
}
