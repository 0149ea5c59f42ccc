package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// holdFinalizer keeps a deleted pod from being replaced. cancel needs it to restart the pods in order, because the
// StatefulSet controller deletes unready pods by itself as soon as the template changes.
const holdFinalizer = "etcdinit.github.io/start-last"

func isHeld(p *core.Pod) bool { return slices.Contains(p.Finalizers, holdFinalizer) }

func (c *cluster) hold(ctx context.Context, p *core.Pod) error {
	return c.patchFinalizers(ctx, p, "finalizers")
}

// release lets the pod be replaced, if it is held.
func (c *cluster) release(ctx context.Context, p *core.Pod) error {
	if !isHeld(p) {
		return nil
	}
	return c.patchFinalizers(ctx, p, "$deleteFromPrimitiveList/finalizers")
}

func (c *cluster) releaseAll(ctx context.Context) error {
	for _, p := range c.pods {
		if err := c.release(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// patchFinalizers adds or removes holdFinalizer. key is the directive of a strategic merge patch.
func (c *cluster) patchFinalizers(ctx context.Context, p *core.Pod, key string) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": p.UID, key: []string{holdFinalizer}}})
	if err != nil {
		return err
	}
	_, err = c.podClient().Patch(ctx, p.Name, types.StrategicMergePatchType, patch, meta.PatchOptions{FieldManager: fieldManager})
	if err != nil && !isGone(err) {
		return fmt.Errorf("cannot change the finalizers of the pod %s: %w", p.Name, err)
	}
	return nil
}
