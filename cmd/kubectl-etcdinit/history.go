package main

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	apps "k8s.io/api/apps/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// recentTask returns a task that pods have completed within the last hour, and that the StatefulSet no longer has.
// A command that is interrupted just after its last change leaves this state. It lasts until the rollout ends.
func (c *cluster) recentTask() task {
	if c.task().exists() || !c.mostPodsReady() {
		return task{}
	}
	for _, p := range filter(c.pods, isLive) {
		t := taskOf(&p.Spec)
		if hasSucceeded(p, t.container) && time.Since(lastRun(p, t.container).FinishedAt.Time) < time.Hour {
			return t
		}
	}
	return task{}
}

// previousTask returns the latest task in the StatefulSet's rollout history, whether it was finished or cancelled.
func (c *cluster) previousTask(ctx context.Context) (task, error) {
	options := meta.ListOptions{LabelSelector: meta.FormatLabelSelector(c.set.Spec.Selector)}
	list, err := c.client.AppsV1().ControllerRevisions(c.set.Namespace).List(ctx, options)
	if err != nil {
		return task{}, fmt.Errorf("cannot read the StatefulSet's history: %w", err)
	}
	var latest task
	var latestNumber int64
	for i := range list.Items {
		revision := &list.Items[i]
		if !meta.IsControlledBy(revision, c.set) || revision.Revision < latestNumber {
			continue
		}
		var earlier apps.StatefulSet
		if err := json.Unmarshal(revision.Data.Raw, &earlier); err != nil {
			return task{}, fmt.Errorf("cannot read the ControllerRevision %s: %w", revision.Name, err)
		}
		if t := taskOf(&earlier.Spec.Template.Spec); t.exists() {
			latest, latestNumber = t, revision.Revision
		}
	}
	return latest, nil
}
