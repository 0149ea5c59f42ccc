package main

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	core "k8s.io/api/core/v1"
)

const (
	// inspectLimit ends the wait for a disk that hangs.
	inspectLimit = 2 * time.Minute
	// newDataDir is the data directory within disk.Rebirth. A test in the main module compares it with seed.RebirthDirs.
	newDataDir = "data"
)

// diskKind is what a member's volume contains. The last three are the values that etcdinit inspect prints.
type diskKind string

const (
	// diskUnread says nothing about the volume. Its node may only be cordoned, or its image slow to pull.
	diskUnread  diskKind = ""
	diskInUse   diskKind = "in use" // etcd is running on it
	diskEmpty   diskKind = "empty"
	diskValid   diskKind = "valid"
	diskDamaged diskKind = "broken"
)

// disk is a member's volume. The exported fields are the output of etcdinit inspect.
type disk struct {
	Kind      diskKind
	Reason    string // why the disk is damaged or unread
	ClusterID string
	MemberID  string
	DataDir   string
	WALDir    string
	Pending   bool   // etcd cannot start from it before all members have written theirs
	Rebirth   string // the directory with the new data of a restore or recovery to which the member has committed
	Record    struct{ Restored *origin }

	pod    string
	commit *origin // of the data in Rebirth; nil if it is unknown
	// crashesEtcd is set if etcd keeps crashing in the pod, although the data has passed etcdinit's checks.
	crashesEtcd bool
	// hadFailedRequest is set if the volume is unread only because a request to Kubernetes has failed.
	hadFailedRequest bool
}

// origin is where the data of a restored or recovered cluster came from.
type origin struct {
	Source   string // the snapshot
	Revision int64  // before the bump
	// Rebirth.Of is the old cluster's log. It is zero after a restore to empty volumes.
	Rebirth struct{ Of logPosition }
}

type logPosition struct {
	ClusterID   string
	Term, Index uint64 // 0 after a restore in place
}

func (o *origin) isRecovery() bool { return o != nil && o.Rebirth.Of.Index > 0 }

func (d disk) isUnread() bool { return d.Kind == diskUnread }

func (d disk) hasCommitted() bool { return d.Rebirth != "" }

func (d disk) isEmpty() bool { return d.Kind == diskEmpty && !d.hasCommitted() }

// hasData reports whether the volume is known to have data, which may be damaged.
func (d disk) hasData() bool { return !d.isUnread() && !d.isEmpty() }

// isIntact reports whether etcdinit lets etcd start from the volume.
func (d disk) isIntact() bool {
	return d.Kind == diskInUse || d.Kind == diskValid && !d.Pending && !d.hasCommitted()
}

// isUsable reports whether etcd can run on the volume, as far as is known.
func (d disk) isUsable() bool { return d.isIntact() && !d.crashesEtcd }

func (d disk) isRecoveredFrom(oldCluster string) bool {
	from := d.Record.Restored
	return from.isRecovery() && from.Rebirth.Of.ClusterID == oldCluster
}

// String returns a sentence, without its period.
func (d disk) String() string {
	switch {
	case d.isUnread():
		return "The volume of " + d.pod + " could not be read, and may be intact: " + d.Reason
	case d.hasCommitted():
		return d.pod + " has committed to a restore or recovery that did not finish"
	case d.isEmpty():
		return "The volume of " + d.pod + " is empty"
	case d.Kind == diskDamaged:
		return "The data of " + d.pod + " is damaged: " + d.Reason
	case d.Pending:
		return d.pod + " has data of a cluster that has not started"
	case d.crashesEtcd:
		return "The data of " + d.pod + " passes etcdinit's checks, but etcd keeps crashing"
	}
	return "The data of " + d.pod + " is intact"
}

// inspectAll inspects the volumes of the pods at the same time.
func (c *cluster) inspectAll(ctx context.Context, pods []*core.Pod) ([]disk, error) {
	disks := make([]disk, len(pods))
	var running sync.WaitGroup
	for i, p := range pods {
		running.Go(func() { disks[i] = c.inspect(ctx, p) })
	}
	running.Wait()
	for _, d := range filter(disks, func(d disk) bool { return !d.isUnread() }) {
		c.historyOf(d.pod).wasRead = true
	}
	return disks, c.refresh(ctx)
}

// inspect finds out what a pod's volume contains.
func (c *cluster) inspect(ctx context.Context, p *core.Pod) disk {
	state := c.stateOf(ctx, p)
	if runsEtcd(p, state) {
		return disk{pod: p.Name, Kind: diskInUse}
	}
	ctx, cancel := context.WithTimeout(ctx, inspectLimit)
	defer cancel()
	d, err := c.runInspect(ctx, p.Name, nil /* adjust */)
	if errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("etcdinit inspect did not finish within " + inspectLimit.String())
	}
	if err != nil {
		d = disk{Reason: strings.TrimSuffix(oneLine(err.Error()), ".")}
		_, d.hadFailedRequest = errors.AsType[requestError](err)
	}
	d.pod = p.Name
	d.crashesEtcd = state == podCrashing
	if d.hasCommitted() {
		// This fails between the renames that put the new data in place.
		newData, _ := c.runInspect(ctx, p.Name, d.selectNewData())
		d.commit = newData.Record.Restored
	}
	if d.Kind == diskValid && failure(p) == statusDamaged { // A start checks more than inspect does.
		d.Kind = diskDamaged
		d.Reason = c.describe(ctx, p)
	}
	return d
}

func (c *cluster) runInspect(ctx context.Context, pod string, adjust func(*core.Container)) (d disk, err error) {
	o, err := c.runInPod(ctx, pod, podCommand{args: []string{"inspect", "--output=json"}, adjust: adjust})
	switch {
	case err != nil:
		return disk{}, err
	case o.status == statusInUse:
		return disk{Kind: diskInUse}, nil
	case o.status != 0 && o.status != statusDamaged:
		return disk{}, o.err()
	}
	err = o.decode(&d)
	return d, err
}

// selectNewData makes an inspect container read the directory of the commit.
func (d disk) selectNewData() func(*core.Container) {
	var walDir string
	if d.WALDir != "" && d.WALDir != path.Join(d.DataDir, "member", "wal") {
		walDir = path.Join(d.WALDir, path.Base(d.Rebirth))
	}
	return selectDataDir(path.Join(d.Rebirth, newDataDir), walDir)
}

// selectDataDir makes an inspect container read another directory than the member's. walDir may be "".
func selectDataDir(dataDir, walDir string) func(*core.Container) {
	return func(c *core.Container) {
		c.Args = []string{"inspect", "--output=json", escapeDollars("--data-dir=" + dataDir)}
		if walDir != "" {
			c.Args = append(c.Args, escapeDollars("--wal-dir="+walDir))
		}
		// A variable of etcd could name the member's directory.
		c.Env = slices.DeleteFunc(c.Env, func(e core.EnvVar) bool { return strings.HasPrefix(e.Name, "ETCD_") })
		c.EnvFrom = nil
	}
}

func allEmpty(disks []disk) bool { return len(filter(disks, disk.isEmpty)) == len(disks) }

// findDisk returns the first disk that matches.
func findDisk(disks []disk, matches func(disk) bool) (disk, bool) {
	if i := slices.IndexFunc(disks, matches); i >= 0 {
		return disks[i], true
	}
	return disk{}, false
}
