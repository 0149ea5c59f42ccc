package seed_test

import (
	"slices"
	"testing"

	"github.com/etcdinit/etcdinit/seed"
)

func TestVoters(t *testing.T) {
	t.Parallel()
	spec := trio(t.TempDir(), "m1")
	mustApply(t, spec)
	st := mustInspect(t, spec)
	st.Members = append(slices.Clone(st.Members), seed.Member{ID: 0xabc, Name: "left by a restore"})
	count := func(what string, want int) {
		t.Helper()
		if voters, err := seed.Voters(st); len(voters) != want || err != nil {
			t.Errorf("%s: got %d voters, %v, want %d", what, len(voters), err, want)
		}
	}
	count("without a .snap file", 4)
	saveSnapFile(t, spec.DataDir, 3)
	count("with a .snap file", 3)
	st.StorageVersion = "3.6.0"
	count("etcd 3.6", 4)
}
