package simulation

import (
	"cmp"
	"slices"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
)

// This file follows what etcdinit members and members remove do under a CORRUPT alarm, and what they and
// snapshot save do without one if the members' data differs.

const (
	rightHash           = "1000"
	undecidedDifference = "the voters' data differs, and it is unknown whose is wrong"
)

func (v *Volume) hash() string { return cmp.Or(v.WrongHash, rightHash) }

// etcdLog returns the end of etcd's log, which shows the alarm until a few seconds after it was cleared.
func (w *Cluster) etcdLog() string {
	if w.HasAlarm && !w.ProbesLie && !w.LogsNoAlarm || w.probesUntilReady > 0 {
		return `{"level":"warn","msg":"Health check error","reason":"[-]data_corruption failed: alarm activated: CORRUPT\n"}` + "\n"
	}
	return `{"level":"info","msg":"ready to serve client requests"}` + "\n"
}

func (w *Cluster) voterNames() []string {
	return lists.Filter(w.PodNames(), func(pod string) bool { return !w.Volumes[pod].IsLearner && !w.Volumes[pod].IsRemoved })
}

func (w *Cluster) isDown(pod string) bool { return w.Pods[pod] == nil || !w.runsEtcd(w.Pods[pod]) }

// compare returns the verdict about the voters' hashes, and the pod that differs, if any.
func (w *Cluster) compare() (comparison Object, differs string) {
	voters := w.voterNames()
	if slices.ContainsFunc(voters, w.isDown) {
		return Object{"verdict": "none", "why": "a voter has not answered"}, ""
	}
	for _, pod := range voters {
		others := lists.Filter(voters, func(other string) bool { return w.Volumes[other].hash() != w.Volumes[pod].hash() })
		switch {
		case len(others) == 0 && len(voters) > 1:
			return Object{"verdict": "all agree"}, ""
		case len(others) == 1 && len(voters) > 2:
			return Object{"verdict": "one differs"}, others[0]
		}
	}
	return Object{"verdict": "none", "why": "no majority agrees with all voters but one"}, ""
}

func (w *Cluster) runningVotersDiffer() bool {
	voters := slices.DeleteFunc(w.voterNames(), w.isDown)
	return slices.ContainsFunc(voters, func(pod string) bool { return w.Volumes[pod].hash() != w.Volumes[voters[0]].hash() })
}

// addAlarm adds the alarm to a report. The alarm always names etcd-0, whichever member is corrupt.
func (w *Cluster) addAlarm(report Object, members []Object, askedIn string) {
	report["alarms"] = []Object{{"message": "the members' data differs (alarm CORRUPT), so the cluster refuses requests"}}
	members[0]["alarms"] = []string{"CORRUPT"}
	if slices.Contains(w.OldImages, askedIn) {
		return
	}
	comparison, differs := w.compare()
	report["comparison"] = comparison
	w.addHashes(members, differs, "unwell")
}

// addHashes marks the pod that differs, which may be "", and gives the other voters the standing.
func (w *Cluster) addHashes(members []Object, differs, standing string) {
	voters := w.voterNames()
	for i, pod := range w.PodNames() {
		if slices.Contains(voters, pod) && !slices.ContainsFunc(voters, w.isDown) {
			members[i]["hash"] = w.Volumes[pod].hash()
			members[i]["standing"] = standing
		}
		if pod == differs {
			members[i]["standing"] = "differs"
		}
	}
}

// compareAfterSave returns the end of a save that has stored its snapshot. A CronJob logs in the console format.
func (w *Cluster) compareAfterSave() outcome {
	failed := func(message string) outcome {
		const end = "\n\nhint: check your keys\nsee: status 40, reason backup-voters-differ, in the manual's troubleshooting.md\n"
		return outcome{status: 40, log: "etcdinit: " + message + end}
	}
	switch _, differs := w.compare(); {
	case differs != "":
		return failed("the data of " + differs + " differs from the majority's")
	case w.runningVotersDiffer():
		return failed(undecidedDifference)
	}
	return outcome{}
}

// removeUnderAlarm removes a member that is down without any proof that it differs. An older etcdinit removes any member.
func (w *Cluster) removeUnderAlarm(askedIn, pod string) outcome {
	isOld := slices.Contains(w.OldImages, askedIn)
	if _, differs := w.compare(); pod != differs && !w.isDown(pod) && !isOld {
		return refused(34, "alarm")
	}
	if v := w.Volumes[pod]; !v.IsRemoved {
		v.IsRemoved = true
		w.record("remove member %s", pod)
	}
	if isOld {
		return outcome{}
	}
	if comparison, _ := w.compare(); comparison["verdict"] != "all agree" || w.DisarmFails {
		return refused(34, "alarm")
	}
	w.HasAlarm, w.probesUntilReady = false, 5
	w.record("disarm")
	return outcome{}
}
