package podstate

import (
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
)

// HoldFinalizer keeps a deleted pod from being replaced. cancel needs it to restart the pods in order, because the
// StatefulSet controller deletes unready pods by itself as soon as the template changes.
const HoldFinalizer = "etcdinit.github.io/start-last"

// IsHeld reports whether the pod has HoldFinalizer.
func IsHeld(p *core.Pod) bool { return slices.Contains(p.Finalizers, HoldFinalizer) }

// NeedsCancel reports whether a rollout would not get past the pod, once the template has no task.
func NeedsCancel(p *core.Pod) bool {
	return IsHeld(p) || IsLive(p) && !IsReady(p) && podspec.TaskOf(&p.Spec).Exists()
}

// Before replace counts the other members for the last time, it marks its own pod with an annotation, and it does not count
// marked pods. Of two commands, at least one therefore sees the other's mark. A mark expires, in case its command is killed.
const (
	// MarkPrefix is followed by a name that is unique to one command. The value is the time at which the mark expires.
	MarkPrefix   = "replace.etcdinit.github.io/"
	MarkLifetime = 5 * time.Minute
	// MarkMargin allows for the clocks of two users, and for the requests between the last check and the deletion.
	MarkMargin = 2 * time.Minute
)

// IsMarked reports whether a replace may be about to delete the pod's volume.
func IsMarked(p *core.Pod, now time.Time) bool {
	for key := range p.Annotations {
		if strings.HasPrefix(key, MarkPrefix) && now.Before(MarkExpiry(p, key)) {
			return true
		}
	}
	return false
}

// MarkExpiry returns the zero time if the pod has no such mark.
func MarkExpiry(p *core.Pod, key string) time.Time {
	expiry, _ := time.Parse(time.RFC3339, p.Annotations[key])
	return expiry
}
