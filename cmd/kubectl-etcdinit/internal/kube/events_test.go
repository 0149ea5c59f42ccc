package kube

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestLatestStartEvent(t *testing.T) {
	t.Parallel()
	at := func(second int64, reason, message string) core.Event {
		return core.Event{Reason: reason, Message: message, LastTimestamp: meta.Unix(second, 0)}
	}
	scheduled := core.Event{Reason: "Scheduled", Message: "Successfully assigned", EventTime: meta.NewMicroTime(time.Unix(1, 0))}
	held := at(2, "FailedAttachVolume", `Multi-Attach error for volume "pv" Volume is already exclusively attached to one node`)
	heldInNewerVersion := at(2, "FailedAttachVolume", `Waiting for detach for volume "pv" Volume is already used by pod(s) etcd-1`)
	lost := at(3, "FailedAttachVolume", `AttachVolume.Attach failed for volume "pv" : not found`)
	timeout := at(4, "FailedMount", "Unable to attach or mount volumes: unmounted volumes=[data]: timed out waiting for the condition")
	series := core.Event{Message: "no network", Series: &core.EventSeries{LastObservedTime: meta.NewMicroTime(time.Unix(5, 0))}}
	for name, test := range map[string]struct {
		events       []core.Event
		want         string
		awaitsDetach bool
	}{
		"only scheduled":           {events: []core.Event{scheduled}},
		"on another node":          {events: []core.Event{scheduled, held}, want: held.Message, awaitsDetach: true},
		"the newer wording":        {events: []core.Event{heldInNewerVersion}, want: heldInNewerVersion.Message, awaitsDetach: true},
		"detached, and then lost":  {events: []core.Event{lost, held}, want: lost.Message},
		"a timeout hides no cause": {events: []core.Event{held, timeout}, want: held.Message, awaitsDetach: true},
		"a series":                 {events: []core.Event{series, lost}, want: series.Message},
	} {
		event := latestStartEvent(test.events)
		assert.Equal(t, test.want, event.message, name)
		assert.Equal(t, test.awaitsDetach, event.awaitsDetach(), name)
	}
}
