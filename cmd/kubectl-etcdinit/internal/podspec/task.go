package podspec

import (
	"strconv"
	"strings"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/output"
)

// A later version of the plugin must be able to finish or cancel a task, so these names must not change.
const (
	taskPrefix       = "etcdinit-task-"
	RestoreContainer = taskPrefix + "restore"
	RecoverContainer = taskPrefix + "recover"
)

// Task is an unfinished restore or recovery. It is stored in the variables of an added init container.
//
// The plugin only adds containers and volumes. If it changed an existing field and put it back, it would own
// that field, and the next server-side apply by Helm or a GitOps controller would fail with a conflict.
type Task struct {
	Container string // RestoreContainer or RecoverContainer; "" if there is no task
	// OldCluster is the ID of the cluster whose data is replaced. It is "" in the dry run of a recovery, and in a
	// restore to empty volumes.
	OldCluster string

	Snapshot      string // restore: the path or URL
	RequestedAt   string // restore in place
	SkipHashCheck bool   // restore

	AtLeast string // confirmed recovery: TERM/ENTRY
}

// IsTaskName reports whether the plugin has added the container or volume with this name.
func IsTaskName(name string) bool { return strings.HasPrefix(name, taskPrefix) }

// Exists reports whether t is a task, and not the zero value.
func (t Task) Exists() bool { return t.Container != "" }

// IsDryRun reports whether t is a recovery that the user has not confirmed.
func (t Task) IsDryRun() bool { return t.Container == RecoverContainer && t.OldCluster == "" }

// ResultContainer returns the task's container that prints the member's data directory and cluster.
func (t Task) ResultContainer() string {
	if t.Container == RecoverContainer {
		return InspectContainer
	}
	return RestoreContainer
}

// HasWritten reports whether the volume's data comes from this task.
func (t Task) HasWritten(d output.Disk) bool {
	if t.Container == RecoverContainer {
		return d.IsRecoveredFrom(t.OldCluster)
	}
	return t.HasRestored(output.MemberData{Restored: d.Record.Restored})
}

// HasRestored reports whether a member's data comes from this restore, and not from an earlier one.
func (t Task) HasRestored(result output.MemberData) bool {
	from := result.Restored
	return from != nil && output.IsSameSnapshot(from.Source, t.Snapshot) && from.Rebirth.Of.ClusterID == t.OldCluster
}

// Command returns the plugin's command that carries out the task.
func (t Task) Command() string { return strings.TrimPrefix(t.Container, taskPrefix) }

// TaskOf returns the task in a pod or a pod template.
func TaskOf(spec *core.PodSpec) Task {
	for i := range spec.InitContainers {
		switch c := &spec.InitContainers[i]; c.Name {
		case RecoverContainer:
			return Task{Container: c.Name, OldCluster: Setting(c, "old-cluster"), AtLeast: Setting(c, "at-least")}
		case RestoreContainer:
			t := Task{
				Container: c.Name, OldCluster: Setting(c, "restore-in-place-cluster"), RequestedAt: Setting(c, "restore-in-place-requested-at"),
				SkipHashCheck: Setting(c, "restore-skip-hash-check") == "true",
			}
			t.Snapshot = unescapeDollars(Setting(c, t.snapshotFlag()))
			return t
		}
	}
	return Task{}
}

// store writes the task into its container, from which TaskOf reads it.
func (t Task) store(c *core.Container) {
	if t.Container == RecoverContainer {
		SetSetting(c, "old-cluster", t.OldCluster)
		SetSetting(c, "at-least", t.AtLeast)
		return
	}
	SetSetting(c, "restore-in-place-snapshot", "")
	SetSetting(c, t.snapshotFlag(), EscapeDollars(t.Snapshot))
	SetSetting(c, "restore-in-place-cluster", t.OldCluster)
	SetSetting(c, "restore-in-place-requested-at", t.RequestedAt)
	SetSetting(c, "restore-skip-hash-check", strconv.FormatBool(t.SkipHashCheck))
}

func (t Task) snapshotFlag() string {
	if t.OldCluster != "" {
		return "restore-in-place-snapshot"
	}
	return "restore-snapshot"
}

// Additions are the containers and volumes of a task.
type Additions struct {
	Containers []core.Container
	Volumes    []core.Volume
}
