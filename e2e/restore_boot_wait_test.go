//go:build e2e

package e2e

import (
	"strconv"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/base/boottime"
)

// TestRestoreWaitsAfterTheBoot uses the kernel's clock. The wait is longer than --timeout, and ends by itself.
func TestRestoreWaitsAfterTheBoot(t *testing.T) {
	t.Parallel()
	c := newCluster(t, shape{size: 1, family: "4"})
	h, ready := c.hosts[0], "ready to serve client requests"
	h.MustRun("mkdir", "backups")
	etcd := h.Start(etcdinit, "exec", "--", c.Tool(lab.NewestEtcd))
	etcd.WaitLog(ready, time.Minute)
	h.MustRun(etcdinit, "snapshot", "save", "--endpoints", "http://127.0.0.1:2379", "backups/")
	etcd.Stop()
	h.Wipe("default.etcd")

	rewind := strconv.Itoa(-int(boottime.Now().Seconds()))
	restored := h.Start("unshare", "--time", "--boottime="+rewind, "--fork", "--kill-child",
		etcdinit, "exec", "--restore-snapshot", "backups/", "--replace-after=20s", "--timeout=10s", "--", c.Tool(lab.NewestEtcd))
	restored.WaitLog(ready, time.Minute)
	wantAll(t, "the log", restored.Log(), "has just booted", "--replace-after", "--require-mark", "starts with the content of the snapshot")
}
