package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/console"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

// fieldManager is not the program's name, because Flux removes the fields of managers that begin with "kubectl".
const fieldManager = "etcdinit"

// TaskChangedError reports that the StatefulSet no longer has the task that the command has seen.
func (c *Cluster) TaskChangedError() error {
	return console.WithHints("something else has changed or removed this procedure in the StatefulSet",
		"if a controller replaces the StatefulSet, as Argo CD does with Replace=true, suspend it",
		"to see what to do next, run "+c.CommandLine("status"))
}

// patchOperation is one step of a JSON patch. An update would drop the fields that this client does not know.
type patchOperation struct {
	Op    string `json:"op"`
	Path  string `json:"path"`
	Value any    `json:"value,omitempty"`
}

// ReplaceTask puts added in place of the task that the caller has seen, and waits until the StatefulSet
// controller creates pods from the new template.
func (c *Cluster) ReplaceTask(ctx context.Context, seen podspec.Task, added podspec.Additions) error {
	uid := c.Set.UID
	if err := c.Refresh(ctx); err != nil {
		return err
	}
	if c.Task() != seen {
		return c.TaskChangedError()
	}
	spec := &c.Set.Spec.Template.Spec
	patch, err := json.Marshal(slices.Concat(
		[]patchOperation{{"test", "/metadata/uid", uid}, {"test", "/metadata/generation", c.Set.Generation}},
		replaceTaskItems("initContainers", spec.InitContainers, added.Containers, c.Starter.TaskIndex,
			func(c core.Container) string { return c.Name }),
		replaceTaskItems("volumes", spec.Volumes, added.Volumes, 0, func(v core.Volume) string { return v.Name }),
	))
	if err != nil {
		return err
	}
	options := meta.PatchOptions{FieldManager: fieldManager}
	if _, err := c.client.AppsV1().StatefulSets(c.Set.Namespace).Patch(ctx, c.Set.Name, types.JSONPatchType, patch, options); err != nil {
		return console.WithHints("cannot change the StatefulSet: "+err.Error(), "fix the cause, and run the command again")
	}
	return c.Poll(ctx, func() (bool, error) { return c.IsTemplateObserved(ctx), nil })
}

// replaceTaskItems returns the operations that remove a task's items from a list in the pod template, and insert added.
func replaceTaskItems[T any](field string, items, added []T, index int, nameOf func(T) string) (patch []patchOperation) {
	list := "/spec/template/spec/" + field
	if len(items) == 0 && len(added) > 0 {
		return []patchOperation{{"add", list, added}}
	}
	for i, item := range slices.Backward(items) {
		if podspec.IsTaskName(nameOf(item)) {
			patch = append(patch, patchOperation{Op: "remove", Path: list + "/" + strconv.Itoa(i)})
		}
	}
	for i, item := range added {
		patch = append(patch, patchOperation{"add", list + "/" + strconv.Itoa(index+i), item})
	}
	return patch
}

// IsTemplateObserved reports whether a deleted pod would return with the current template.
func (c *Cluster) IsTemplateObserved(ctx context.Context) bool {
	if c.Set.Status.ObservedGeneration == c.Set.Generation {
		return true
	}
	c.User.ShowWait(ctx, "the StatefulSet controller", func() string { return "it has not seen the change yet" })
	return false
}

// PreviousTask returns the latest task in the StatefulSet's rollout history, whether it was finished or cancelled.
func (c *Cluster) PreviousTask(ctx context.Context) (podspec.Task, error) {
	options := meta.ListOptions{LabelSelector: meta.FormatLabelSelector(c.Set.Spec.Selector)}
	list, err := c.client.AppsV1().ControllerRevisions(c.Set.Namespace).List(ctx, options)
	if err != nil {
		return podspec.Task{}, fmt.Errorf("cannot read the StatefulSet's history: %w", err)
	}
	var latest podspec.Task
	var latestNumber int64
	for i := range list.Items {
		revision := &list.Items[i]
		if !meta.IsControlledBy(revision, c.Set) || revision.Revision < latestNumber {
			continue
		}
		var earlier apps.StatefulSet
		if err := json.Unmarshal(revision.Data.Raw, &earlier); err != nil {
			return podspec.Task{}, fmt.Errorf("cannot read the ControllerRevision %s: %w", revision.Name, err)
		}
		if t := podspec.TaskOf(&earlier.Spec.Template.Spec); t.Exists() {
			latest, latestNumber = t, revision.Revision
		}
	}
	return latest, nil
}
