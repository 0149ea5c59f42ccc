//go:build kubernetes

package kubernetes

import (
	"testing"
)

// TestAllVolumesLostWithBackupClaim has the defaults for backups to a PVC. No member may serve until a restore.
// TestDisastersInProduction and TestDrillKustomize check the same with S3.
func TestAllVolumesLostWithBackupClaim(t *testing.T) {
	t.Parallel()
	t.Run("chart", func(t *testing.T) {
		inParallel(t, 3)
		o := installWithBackupClaim(t, "lost-chart", 3)
		saved := o.save(t)

		o.loseVolumes(t, 0, 1, 2)

		o.wantWaitForRestore(t)
		o.restore(t, saved)
	})
	t.Run("kustomize", func(t *testing.T) {
		inParallel(t, 3)
		o := startWithBackupClaim(t, "lost-kustomize", 3)
		saved := o.save(t)

		o.loseVolumes(t, 0, 1, 2)

		o.wantNoEmptyCluster(t, 31, "cannot be checked for snapshots")
		o.restore(t, saved)
	})
}
