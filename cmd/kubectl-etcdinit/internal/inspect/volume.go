// Package inspect finds out what a member's volume contains, where that volume is, which members are healthy, what
// their metrics show, and whose data differs.
package inspect

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/kube"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

const (
	// inspectLimit ends the wait for a disk that hangs.
	inspectLimit = 2 * time.Minute
	// newDataDir is the data directory within output.Disk.Rebirth. A test in the main module compares it with seed.RecoveryDirs.
	newDataDir = "data"
)

// Volume finds out what a pod's volume contains.
func Volume(ctx context.Context, c *kube.Cluster, p *core.Pod) output.Disk {
	state := c.StateOf(ctx, p)
	if podstate.RunsEtcd(p, state) {
		return output.Disk{Pod: p.Name, Kind: output.DiskInUse}
	}
	ctx, cancel := context.WithTimeout(ctx, inspectLimit)
	defer cancel()
	d, err := Run(ctx, c, p.Name, nil /* adjust */)
	if errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("etcdinit inspect did not finish within " + inspectLimit.String())
	}
	if err != nil {
		d = output.Disk{Reason: strings.TrimSuffix(console.OneLine(err.Error()), ".")}
		_, d.HadFailedRequest = errors.AsType[kube.RequestError](err)
	}
	d.Pod = p.Name
	d.CrashesEtcd = state == podstate.Crashing
	if d.HasCommitted() {
		// This fails between the renames that put the new data in place.
		newData, _ := Run(ctx, c, p.Name, selectNewData(d))
		d.Commit = newData.Record.Restored
	}
	if d.Kind == output.DiskValid && podstate.Failure(p) == output.StatusDamaged { // A start checks more than inspect does.
		d.Kind = output.DiskDamaged
		d.Reason = c.Describe(ctx, p)
	}
	return d
}

// Run runs etcdinit inspect in a pod. adjust changes the container first, and may be nil.
func Run(ctx context.Context, c *kube.Cluster, pod string, adjust func(*core.Container)) (d output.Disk, err error) {
	o, err := c.RunInPod(ctx, pod, kube.PodCommand{Args: []string{"inspect", "--output=json"}, Adjust: adjust})
	switch {
	case err != nil:
		return output.Disk{}, err
	case o.Status == output.StatusInUse:
		return output.Disk{Kind: output.DiskInUse}, nil
	case o.Status != 0 && o.Status != output.StatusDamaged:
		return output.Disk{}, o.Err()
	}
	err = o.Decode(&d)
	return d, err
}

// selectNewData makes an inspect container read the directory of the commit.
func selectNewData(d output.Disk) func(*core.Container) {
	var walDir string
	if d.WALDir != "" && d.WALDir != path.Join(d.DataDir, "member", "wal") {
		walDir = path.Join(d.WALDir, path.Base(d.Rebirth))
	}
	return SelectDataDir(path.Join(d.Rebirth, newDataDir), walDir)
}

// SelectDataDir makes an inspect container read another directory than the member's. walDir may be "".
func SelectDataDir(dataDir, walDir string) func(*core.Container) {
	return func(c *core.Container) {
		c.Args = []string{"inspect", "--output=json", podspec.EscapeDollars("--data-dir=" + dataDir)}
		if walDir != "" {
			c.Args = append(c.Args, podspec.EscapeDollars("--wal-dir="+walDir))
		}
		// A variable of etcd could name the member's directory.
		c.Env = slices.DeleteFunc(c.Env, func(e core.EnvVar) bool { return strings.HasPrefix(e.Name, "ETCD_") })
		c.EnvFrom = nil
	}
}
