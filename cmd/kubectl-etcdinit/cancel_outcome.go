package main

import (
	"cmp"
	"context"
	"path"
	"slices"
	"time"

	core "k8s.io/api/core/v1"
)

// oldDataPrefix and a cluster's ID name the directory to which a member moves that cluster's data. A test in the
// main module compares it with seedfile.OldDataPrefix.
const oldDataPrefix = "etcdinit-before-rebirth-"

// dataFate is what a cancelled task has done to the data.
type dataFate int

const (
	fateUnknown dataFate = iota
	// fateUnchanged is the fate of one volume. It says nothing about the others.
	fateUnchanged
	// fateKept holds for all volumes. No member replaces its data before all have committed, so one member
	// that has not committed, and no longer can, proves it.
	fateKept
	fateReplaced
)

// fateCheck finds out what a cancelled task has done. The members can complete it until they are restarted, so
// the check has one part before the task is removed, and one after the restarts.
type fateCheck struct {
	task task
	// disks are the volumes before the restarts. One on which etcd was running has what the pod's task has printed.
	disks []disk
	// bystanders are the pods that had not restarted for the task.
	bystanders  []*core.Pod
	wasReplaced bool // according to the logs, which the restarts delete
}

// beginFateCheck reads the logs of the task. One that cannot be read must not prevent a cancel.
func (c *cluster) beginFateCheck(ctx context.Context, unfinished task, disks []disk) fateCheck {
	check := fateCheck{task: unfinished, disks: slices.Clone(disks)}
	for i, d := range disks {
		p := c.pod(d.pod)
		t := taskOf(&p.Spec)
		if unfinished.exists() && !t.exists() && d.Kind == diskInUse {
			check.bystanders = append(check.bystanders, p)
		}
		if needsCancel(p) { // An interrupted cancel has left the task only in the pods.
			check.task = cmp.Or(check.task, t)
		}
		if t.exists() && d.Kind == diskInUse {
			var printed disk
			_, _, _ = c.readResult(ctx, p, t.resultContainer(), &printed)
			check.disks[i].ClusterID, check.disks[i].DataDir = printed.ClusterID, printed.DataDir
		}
	}
	restored, _ := c.restoredCluster(ctx, check.task)
	recovered, _ := c.recoveryResult(ctx, check.task)
	check.wasReplaced = restored != "" || recovered != nil
	return check
}

// fateSoFar returns what is known before the pods have restarted.
func (f fateCheck) fateSoFar() dataFate {
	switch {
	case f.wasReplaced:
		return fateReplaced
	case f.task.isDryRun():
		return fateKept
	}
	return fateUnknown
}

// endFateCheck returns any fate but fateUnchanged. Only as a last resort does it need a quorum or DNS.
func (c *cluster) endFateCheck(ctx context.Context, check fateCheck) dataFate {
	isStillThere := func(p *core.Pod) bool { return c.pod(p.Name).UID == p.UID }
	switch {
	case check.fateSoFar() != fateUnknown:
		return check.fateSoFar()
	case !check.task.exists(), len(check.disks) == 0, c.refresh(ctx) != nil:
		return fateUnknown
	case slices.ContainsFunc(check.bystanders, isStillThere):
		return fateKept
	}
	fate := fateKept
	withoutData := filter(check.disks, func(d disk) bool { return !d.hasData() })
	for _, before := range slices.Concat(filter(check.disks, disk.hasData), withoutData) {
		switch own := c.fateOfVolume(ctx, check.task, before); own {
		case fateKept, fateReplaced:
			return own
		case fateUnknown:
			fate = fateUnknown
		case fateUnchanged:
		}
	}
	if fate == fateUnknown && check.task.oldCluster != "" {
		return c.fateOfRunningCluster(ctx, check.task)
	}
	return fate
}

func (c *cluster) fateOfVolume(ctx context.Context, t task, before disk) dataFate {
	if t.oldCluster == "" && before.ClusterID != "" && !t.hasWritten(before) {
		return fateKept // A restore to empty volumes cannot begin while one has data.
	}
	now := c.inspect(ctx, c.pod(before.pod))
	if now.Kind != diskInUse || t.oldCluster == "" || before.ClusterID != t.oldCluster {
		return fateOfDisk(t, now)
	}
	// inspect cannot read a directory that etcd is using, but it can look for the one to which the old data would have moved.
	oldData, err := c.runInspect(ctx, before.pod, selectDataDir(path.Join(before.DataDir, oldDataPrefix+t.oldCluster), "" /* walDir */))
	switch {
	case err != nil:
		return fateUnknown
	case oldData.Kind == diskEmpty:
		return fateKept
	}
	return fateReplaced
}

// fateOfDisk judges a volume whose pod has restarted without the task.
func fateOfDisk(t task, d disk) dataFate {
	switch {
	case t.hasWritten(d):
		return fateReplaced
	case d.hasCommitted(), d.isEmpty():
		return fateUnchanged
	case d.ClusterID != "" && d.ClusterID == t.oldCluster:
		return fateKept
	}
	return fateUnknown
}

// fateOfRunningCluster asks for the cluster's ID. The members have just restarted, so a DNS cache can delay the answer.
func (c *cluster) fateOfRunningCluster(ctx context.Context, t task) dataFate {
	deadline := time.Now().Add(quorumPatience)
	var id string
	_ = c.poll(ctx, func() (bool, error) { // After an error, id remains empty.
		if ready := filter(c.pods, isReady); len(ready) > 0 {
			report, _ := c.askMembers(ctx, ready[0].Name)
			id = report.ClusterID
		}
		c.user.showWait("the members", func() string { return "they have not reported their cluster's ID" })
		return id != "" || time.Now().After(deadline), nil
	})
	switch id {
	case "":
		return fateUnknown
	case t.oldCluster:
		return fateKept
	}
	return fateReplaced
}

func (c *cluster) reportFate(check fateCheck, fate dataFate) {
	advice := "Before any client starts, check your keys, compare them with " + c.commandLine("snapshot", "list") + ", and run " +
		c.commandLine("snapshot", "save") + "."
	switch {
	case fate == fateReplaced:
		c.user.warn("It was too late to cancel, because the members had already replaced their data. %s", advice)
	case fate != fateKept:
		c.user.warn("Cannot check whether the members had already replaced their data. %s", advice)
	case !slices.ContainsFunc(check.disks, disk.hasData):
		c.user.warn("Nothing was restored or recovered, and no volume is known to have the old data.")
	default:
		c.user.say("The old data remains: no member has replaced it.")
	}
}
