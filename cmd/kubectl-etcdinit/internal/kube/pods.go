package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// DeletePod deletes this very pod, and never a later one with the same name.
func (c *Cluster) DeletePod(ctx context.Context, p *core.Pod) error {
	if podstate.IsLive(p) {
		c.User.Say("Restarting %s.", p.Name)
		err := c.podClient().Delete(ctx, p.Name, *meta.NewPreconditionDeleteOptions(string(p.UID)))
		if !isGone(err) && err != nil {
			return fmt.Errorf("cannot delete the pod %s: %w", p.Name, err)
		}
	}
	return c.release(ctx, p)
}

// Hold keeps the pod from being replaced until it is released.
func (c *Cluster) Hold(ctx context.Context, p *core.Pod) error {
	return c.patchFinalizers(ctx, p, "finalizers")
}

// release lets the pod be replaced, if it is held.
func (c *Cluster) release(ctx context.Context, p *core.Pod) error {
	if !podstate.IsHeld(p) {
		return nil
	}
	return c.patchFinalizers(ctx, p, "$deleteFromPrimitiveList/finalizers")
}

// ReleaseAll releases each pod that is held.
func (c *Cluster) ReleaseAll(ctx context.Context) error {
	for _, p := range c.Pods {
		if err := c.release(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// patchFinalizers adds or removes HoldFinalizer. key is the directive of a strategic merge patch.
func (c *Cluster) patchFinalizers(ctx context.Context, p *core.Pod, key string) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": p.UID, key: []string{podstate.HoldFinalizer}}})
	if err != nil {
		return err
	}
	_, err = c.podClient().Patch(ctx, p.Name, types.StrategicMergePatchType, patch, meta.PatchOptions{FieldManager: fieldManager})
	if err != nil && !isGone(err) {
		return fmt.Errorf("cannot change the finalizers of the pod %s: %w", p.Name, err)
	}
	return nil
}

// Mark sets or renews the mark with which replace announces that it is about to delete the pod's volume.
func (c *Cluster) Mark(ctx context.Context, pod, key string) error {
	return c.patchAnnotation(ctx, pod, key, new(time.Now().Add(podstate.MarkLifetime).UTC().Format(time.RFC3339)))
}

// Unmark removes the mark even after Ctrl-C. If that fails, the mark expires.
func (c *Cluster) Unmark(ctx context.Context, pod, key string) {
	const limit = 5 * time.Second
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	_ = c.patchAnnotation(ctx, pod, key, nil /* value */)
}

// patchAnnotation removes the annotation if value is nil. The pod need not exist.
func (c *Cluster) patchAnnotation(ctx context.Context, pod, key string, value *string) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": map[string]*string{key: value}}})
	if err != nil {
		return err
	}
	_, err = c.podClient().Patch(ctx, pod, types.StrategicMergePatchType, patch, meta.PatchOptions{FieldManager: fieldManager})
	if err != nil && !isGone(err) {
		return fmt.Errorf("cannot annotate the pod %s: %w", pod, err)
	}
	return nil
}
