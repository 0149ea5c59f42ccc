package main

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// A later version of the plugin must be able to finish or cancel a task, so these names must not change.
const (
	taskPrefix       = "etcdinit-task-"
	restoreContainer = taskPrefix + "restore"
	recoverContainer = taskPrefix + "recover"
)

// fieldManager is not the program's name, because Flux removes the fields of managers that begin with "kubectl".
const fieldManager = "etcdinit"

// task is an unfinished restore or recovery. It is stored in the variables of an added init container.
//
// The plugin only adds containers and volumes. If it changed an existing field and put it back, it would own
// that field, and the next server-side apply by Helm or a GitOps controller would fail with a conflict.
type task struct {
	container string // restoreContainer or recoverContainer; "" if there is no task
	// oldCluster is the ID of the cluster whose data is replaced. It is "" in the dry run of a recovery, and in a
	// restore to empty volumes.
	oldCluster string

	snapshot      string // restore: the path or URL
	requestedAt   string // restore in place
	skipHashCheck bool   // restore

	atLeast string // confirmed recovery: TERM/ENTRY
}

// isTaskName reports whether the plugin has added the container or volume with this name.
func isTaskName(name string) bool { return strings.HasPrefix(name, taskPrefix) }

func (t task) exists() bool { return t.container != "" }

func (t task) isDryRun() bool { return t.container == recoverContainer && t.oldCluster == "" }

// resultContainer returns the task's container that prints the member's data directory and cluster.
func (t task) resultContainer() string {
	if t.container == recoverContainer {
		return inspectContainer
	}
	return restoreContainer
}

// hasWritten reports whether the volume's data comes from this task.
func (t task) hasWritten(d disk) bool {
	if t.container == recoverContainer {
		return d.isRecoveredFrom(t.oldCluster)
	}
	return t.hasRestored(memberData{Restored: d.Record.Restored})
}

// command returns the plugin's command that carries out the task.
func (t task) command() string { return strings.TrimPrefix(t.container, taskPrefix) }

// taskOf returns the task in a pod or a pod template.
func taskOf(spec *core.PodSpec) task {
	for i := range spec.InitContainers {
		switch c := &spec.InitContainers[i]; c.Name {
		case recoverContainer:
			return task{container: c.Name, oldCluster: setting(c, "old-cluster"), atLeast: setting(c, "at-least")}
		case restoreContainer:
			t := task{
				container: c.Name, oldCluster: setting(c, "restore-in-place-cluster"), requestedAt: setting(c, "restore-in-place-requested-at"),
				skipHashCheck: setting(c, "restore-skip-hash-check") == "true",
			}
			t.snapshot = unescapeDollars(setting(c, t.snapshotFlag()))
			return t
		}
	}
	return task{}
}

// store writes the task into its container, from which taskOf reads it.
func (t task) store(c *core.Container) {
	if t.container == recoverContainer {
		setSetting(c, "old-cluster", t.oldCluster)
		setSetting(c, "at-least", t.atLeast)
		return
	}
	setSetting(c, "restore-in-place-snapshot", "")
	setSetting(c, t.snapshotFlag(), escapeDollars(t.snapshot))
	setSetting(c, "restore-in-place-cluster", t.oldCluster)
	setSetting(c, "restore-in-place-requested-at", t.requestedAt)
	setSetting(c, "restore-skip-hash-check", strconv.FormatBool(t.skipHashCheck))
}

func (t task) snapshotFlag() string {
	if t.oldCluster != "" {
		return "restore-in-place-snapshot"
	}
	return "restore-snapshot"
}

// task returns the task in the StatefulSet's pod template.
func (c *cluster) task() task { return taskOf(&c.set.Spec.Template.Spec) }

func (c *cluster) finishOrCancelHints() []string {
	return []string{"to finish it, run " + c.commandLine(c.task().command()), "to give it up, run " + c.commandLine("cancel")}
}

func (c *cluster) taskChangedError() error {
	return withHints("something else has changed or removed this procedure in the StatefulSet",
		"if a controller replaces the StatefulSet, as Argo CD does with Replace=true, suspend it",
		"to see what to do next, run "+c.commandLine("status"))
}

// additions are the containers and volumes of a task.
type additions struct {
	containers []core.Container
	volumes    []core.Volume
}

// patchOperation is one step of a JSON patch. An update would drop the fields that this client does not know.
type patchOperation struct {
	Op    string `json:"op"`
	Path  string `json:"path"`
	Value any    `json:"value,omitempty"`
}

// replaceTask puts added in place of the task that the caller has seen, and waits until the StatefulSet
// controller creates pods from the new template.
func (c *cluster) replaceTask(ctx context.Context, seen task, added additions) error {
	uid := c.set.UID
	if err := c.refresh(ctx); err != nil {
		return err
	}
	if c.task() != seen {
		return c.taskChangedError()
	}
	spec := &c.set.Spec.Template.Spec
	patch, err := json.Marshal(slices.Concat(
		[]patchOperation{{"test", "/metadata/uid", uid}, {"test", "/metadata/generation", c.set.Generation}},
		replaceTaskItems("initContainers", spec.InitContainers, added.containers, c.starter.taskIndex,
			func(c core.Container) string { return c.Name }),
		replaceTaskItems("volumes", spec.Volumes, added.volumes, 0, func(v core.Volume) string { return v.Name }),
	))
	if err != nil {
		return err
	}
	options := meta.PatchOptions{FieldManager: fieldManager}
	if _, err := c.client.AppsV1().StatefulSets(c.set.Namespace).Patch(ctx, c.set.Name, types.JSONPatchType, patch, options); err != nil {
		return withHints("cannot change the StatefulSet: "+err.Error(), "fix the cause, and run the command again")
	}
	return c.poll(ctx, func() (bool, error) { return c.isTemplateObserved(), nil })
}

// replaceTaskItems returns the operations that remove a task's items from a list in the pod template, and insert added.
func replaceTaskItems[T any](field string, items, added []T, index int, nameOf func(T) string) (patch []patchOperation) {
	list := "/spec/template/spec/" + field
	if len(items) == 0 && len(added) > 0 {
		return []patchOperation{{"add", list, added}}
	}
	for i, item := range slices.Backward(items) {
		if isTaskName(nameOf(item)) {
			patch = append(patch, patchOperation{Op: "remove", Path: list + "/" + strconv.Itoa(i)})
		}
	}
	for i, item := range added {
		patch = append(patch, patchOperation{"add", list + "/" + strconv.Itoa(index+i), item})
	}
	return patch
}

// isTemplateObserved reports whether a deleted pod would return with the current template.
func (c *cluster) isTemplateObserved() bool {
	if c.set.Status.ObservedGeneration == c.set.Generation {
		return true
	}
	c.user.showWait("the StatefulSet controller", func() string { return "it has not seen the change yet" })
	return false
}
