package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Before replace counts the other members for the last time, it marks its own pod with an annotation, and it does not count
// marked pods. Of two commands, at least one therefore sees the other's mark. A mark expires, in case its command is killed.
const (
	// markPrefix is followed by a name that is unique to one command. The value is the time at which the mark expires.
	markPrefix   = "replace.etcdinit.github.io/"
	markLifetime = 5 * time.Minute
	// markMargin allows for the clocks of two users, and for the requests between the last check and the deletion.
	markMargin = 2 * time.Minute
)

// isMarked reports whether a replace may be about to delete the pod's volume.
func isMarked(p *core.Pod, now time.Time) bool {
	for key := range p.Annotations {
		if strings.HasPrefix(key, markPrefix) && now.Before(markExpiry(p, key)) {
			return true
		}
	}
	return false
}

// markExpiry returns the zero time if the pod has no such mark.
func markExpiry(p *core.Pod, key string) time.Time {
	expiry, _ := time.Parse(time.RFC3339, p.Annotations[key])
	return expiry
}

func (c *cluster) mark(ctx context.Context, pod, key string) error {
	return c.patchAnnotation(ctx, pod, key, new(time.Now().Add(markLifetime).UTC().Format(time.RFC3339)))
}

// unmark removes the mark even after Ctrl-C. If that fails, the mark expires.
func (c *cluster) unmark(ctx context.Context, pod, key string) {
	const limit = 5 * time.Second
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	_ = c.patchAnnotation(ctx, pod, key, nil /* value */)
}

// patchAnnotation removes the annotation if value is nil. The pod need not exist.
func (c *cluster) patchAnnotation(ctx context.Context, pod, key string, value *string) error {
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
