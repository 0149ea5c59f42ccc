package main

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"
)

// requestReuseLimit leaves a quarter of an hour before a request to restore in place expires.
const requestReuseLimit = 45 * time.Minute

// restoreFacts are what restore knows before it asks.
type restoreFacts struct {
	statefulSet string
	unfinished  task // in the StatefulSet
	previous    task // the latest in its history
	snapshot    snapshotFile
	files       listing
	disks       []disk
	hasQuorum   bool
	isConfirmed bool // the user of this very command has agreed to the unfinished restore
	now         time.Time
	// givenCluster is the value of --cluster-id, and runningCluster the ID that a running member has reported. Either may be "".
	givenCluster, runningCluster string
	skipHashCheck                bool
	commandLine                  func(words ...string) string
}

// planRestore returns the task for a restore that has not replaced any data yet, and what to ask first.
func planRestore(f *restoreFacts) (task, question, error) {
	if err := f.check(); err != nil {
		return task{}, question{}, err
	}
	t := task{container: restoreContainer, snapshot: f.snapshot.Path, skipHashCheck: f.skipHashCheck}
	q := question{action: "restore " + f.snapshot.Name + " to empty volumes", loss: "all writes made after the snapshot"}
	if f.isInPlace() {
		t.oldCluster = f.oldCluster()
		if t.oldCluster == "" {
			return task{}, question{}, withHints("the ID of the cluster whose data is to be replaced is unknown. Nothing was changed",
				"find it in the log of a pod that has data, and pass it as --cluster-id")
		}
		t.requestedAt = f.now.UTC().Format(time.RFC3339)
		if f.canReuseRequest() {
			t.requestedAt = f.unfinished.requestedAt
		}
		q.action = "stop cluster " + t.oldCluster + ", and restore " + f.snapshot.Name + " in place"
		q.loss += "; each volume keeps its old data until you delete it"
	}
	q.warnings = f.warnings()
	// A repeated command must not silently discard the cluster that its first run has created.
	if !f.unfinished.exists() && t.oldCluster != "" && f.previous.snapshot == t.snapshot && f.previous.oldCluster != t.oldCluster {
		q.name, q.noun = f.statefulSet, "StatefulSet"
		q.warnings = append(q.warnings, "The previous restore used the same snapshot, and has ended. Restoring it again "+
			"discards the writes that were made since then. If you only meant to finish that restore, answer no.")
	}
	// The old cluster can have served after a member committed only if the others started without a valid request.
	if committed, found := findDisk(f.disks, disk.hasCommitted); found && !f.canReuseRequest() {
		q.name, q.noun = committed.pod, "pod"
		q.warnings = append(q.warnings, committed.String()+". If the cluster has had a quorum since then, this command also discards the "+
			"writes of that time. To keep them, answer no, and run "+f.recoverCommands()+".")
	}
	return t, q, nil
}

// needsConfirmation reports whether the plan could discard more than the user has already agreed to.
func (f *restoreFacts) needsConfirmation(t task, q question) bool {
	discardsNoMore := t == f.unfinished || t.oldCluster == ""
	return !f.isConfirmed || !discardsNoMore || f.hasQuorum || q.name != ""
}

// check refuses a restore that would discard new writes, or would stop a serving cluster without being able to finish.
func (f *restoreFacts) check() error {
	// If all volumes are empty, a cancel could start an empty cluster, so the snapshot can be changed without one.
	if f.unfinished.exists() && f.unfinished.snapshot != f.snapshot.Path && !allEmpty(f.disks) {
		return f.otherSnapshotError()
	}
	committed, hasCommitted := findDisk(f.disks, disk.hasCommitted)
	if hasCommitted && f.hasQuorum {
		replace := f.commandLine("replace", committed.pod)
		if f.unfinished.exists() {
			replace = f.commandLine("cancel") + ", and then " + replace
		}
		return withHints(committed.String()+", and the other members are serving\n\n"+
			"Finishing it would discard their latest writes. Nothing was changed.", "run "+replace)
	}
	if committed.commit != nil {
		if earlier, isListed := f.files.find(path.Base(committed.commit.Source)); isListed && earlier != f.snapshot {
			return withHints(committed.pod+" has committed to restoring another snapshot, "+earlier.Name+". Nothing was changed",
				"if the cluster has had no quorum since then, finish that restore first: "+f.commandLine("restore", earlier.Name),
				"otherwise run "+f.recoverCommands())
		}
	}
	if unfit, found := findDisk(f.disks, f.mayNotTakePart); found && f.hasQuorum && !f.unfinished.exists() {
		return withHints(
			"a restore needs all members, but "+unfit.pod+" may not be able to take part\n\n"+unfit.String()+". Nothing was changed.",
			"repair the pod while the others still have a quorum",
			"if its volume is lost, is damaged or has another cluster's data, run "+f.commandLine("replace", unfit.pod))
	}
	if f.unfinished.oldCluster != "" && f.givenCluster != "" && f.givenCluster != f.unfinished.oldCluster {
		return withHints("the unfinished restore has another --cluster-id. Nothing was changed", "first run "+f.commandLine("cancel"))
	}
	return nil
}

func (f *restoreFacts) otherSnapshotError() error {
	return withHints("the StatefulSet has an unfinished restore of another snapshot, "+path.Base(f.unfinished.snapshot),
		"to finish it, run "+f.commandLine("restore"), "to give it up, run "+f.commandLine("cancel"))
}

func (f *restoreFacts) mayNotTakePart(d disk) bool {
	hasOtherCluster := d.ClusterID != "" && f.runningCluster != "" && d.ClusterID != f.runningCluster
	return !d.isEmpty() && !d.isIntact() || hasOtherCluster
}

// isInPlace chooses the form of the restore. A restore to empty volumes never discards data. An unfinished
// one therefore never becomes a restore in place, which could discard the very cluster that it has created.
func (f *restoreFacts) isInPlace() bool {
	if f.unfinished.exists() {
		return f.unfinished.oldCluster != "" && !allEmpty(f.disks)
	}
	return f.givenCluster != "" || slices.ContainsFunc(f.disks, disk.hasData)
}

// oldCluster returns the cluster whose data is discarded. A wrong ID is harmless, because the members then ignore the
// request. An unfinished restore keeps its ID, because the running cluster may be the one that it has created.
func (f *restoreFacts) oldCluster() string {
	var ofCommit, ofDisk, ofNewestSnapshot string
	for _, d := range f.disks {
		if d.commit != nil {
			ofCommit = d.commit.Rebirth.Of.ClusterID
		} else if d.hasCommitted() {
			ofCommit = cmp.Or(ofCommit, d.ClusterID)
		}
		ofDisk = cmp.Or(ofDisk, d.ClusterID)
	}
	if n := len(f.files.Snapshots); n > 0 {
		ofNewestSnapshot = f.files.Snapshots[n-1].ClusterID
	}
	return cmp.Or(f.unfinished.oldCluster, f.givenCluster, ofCommit, f.runningCluster, ofDisk, ofNewestSnapshot)
}

// canReuseRequest reports whether the StatefulSet has a request to restore in place that is still valid.
func (f *restoreFacts) canReuseRequest() bool {
	requestedAt, err := time.Parse(time.RFC3339, f.unfinished.requestedAt)
	return err == nil && f.now.Sub(requestedAt) < requestReuseLimit
}

func (f *restoreFacts) warnings() []string {
	warnings := []string{"Stop all clients first."}
	if newer, found := f.newerSnapshot(); found && f.unfinished.snapshot == f.snapshot.Path {
		commands := f.commandLine("restore", newer.Name)
		if !allEmpty(f.disks) {
			commands = f.commandLine("cancel") + ", and then " + commands
		}
		warnings = append(warnings, "This command continues an unfinished restore, but the old cluster has a newer snapshot, "+newer.Name+
			". To restore that one instead, answer no, and run "+commands+".")
	}
	if len(f.disks) == 1 {
		warnings = append(warnings, "A single member restores immediately, so you cannot cancel.")
	}
	if f.hasQuorum {
		if f.unfinished.exists() {
			warnings = append(warnings, fmt.Sprintf("The cluster has kept serving since this restore began, and those writes are discarded "+
				"too. To keep them, answer no, and run %s.", f.commandLine("cancel")))
		}
		return warnings
	}
	survivors := filter(f.disks, func(d disk) bool { return d.isIntact() || d.isUnread() })
	for _, d := range survivors {
		warnings = append(warnings, d.String()+".")
	}
	if len(survivors) > 0 {
		warnings = append(warnings, "An intact volume may have writes that the snapshot lacks. To keep them, answer no, and run "+
			f.recoverCommands()+".")
	}
	return warnings
}

// newerSnapshot returns the latest snapshot that the old cluster has saved after the chosen one.
func (f *restoreFacts) newerSnapshot() (snapshotFile, bool) {
	for _, s := range slices.Backward(f.files.Snapshots) {
		// A restore to empty volumes does not name the old cluster.
		isOfOldCluster := f.unfinished.oldCluster == "" || s.ClusterID == f.unfinished.oldCluster
		if isOfOldCluster && s.Time.After(f.snapshot.Time) {
			return s, true
		}
	}
	return snapshotFile{}, false
}

func (f *restoreFacts) recoverCommands() string {
	if f.unfinished.exists() {
		return f.commandLine("cancel") + " and, if there is still no quorum, " + f.commandLine("recover")
	}
	return f.commandLine("recover")
}
