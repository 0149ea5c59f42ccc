package agent

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

func TestStateExistingForbidsARestoreWithASource(t *testing.T) {
	t.Parallel()
	const cause = `initial-cluster-state "existing" forbids the restore`
	nodes := newLab(t, 3).nodes(t)
	location := backupOf(t, nodes...)
	n := nodes[0]
	n.flags = append(n.flags, etcdFlag("initial-cluster-state", "existing"))
	n.start(t, restoreFrom(t, location)).refused(exit.Unsafe, "initial-cluster-state-existing", cause)

	n.start(t, restoreFrom(t, location), func(c *Config) { c.IfRunning = decision.Replace }).sees(cause)
	wantUnseeded(t, n)
}
