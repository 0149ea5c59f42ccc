//go:build kubernetes

package kubernetes

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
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
		o.wantStatusOfEmptyMembers(t)
		o.restore(t, saved)
	})
	t.Run("kustomize", func(t *testing.T) {
		inParallel(t, 3)
		o := startWithBackupClaim(t, "lost-kustomize", 3)
		saved := o.save(t)

		o.loseVolumes(t, 0, 1, 2)

		o.wantNoEmptyCluster(t, 31, "cannot be checked for snapshots")
		o.wantStatusOfEmptyMembers(t)
		o.restore(t, saved)
	})
}

// wantStatusOfEmptyMembers checks that status leads out of a total loss and of a first installation, which it cannot tell apart.
func (o *operator) wantStatusOfEmptyMembers(t *testing.T) {
	t.Helper()
	eventually(t, 3*time.Minute, "status shows that all volumes are empty", func() error {
		output := o.status(t)
		if !strings.Contains(output, `If this cluster has never run, follow "Start without backups"`) {
			return errors.New(output)
		}
		assert.Contains(t, output, "etcdinit restore")
		assert.NotContains(t, output, "manual://")
		return nil
	})
}
