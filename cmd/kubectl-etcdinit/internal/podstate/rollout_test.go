package podstate

import (
	"testing"

	"github.com/stretchr/testify/assert"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
)

func TestOutdated(t *testing.T) {
	t.Parallel()
	withRevision := func(name, revision string) *core.Pod {
		return &core.Pod{Name: name, UID: "1", Labels: map[string]string{apps.StatefulSetRevisionLabel: revision}}
	}
	pods := []*core.Pod{withRevision("a", "old"), withRevision("b", "old"), {Name: "missing"}, withRevision("d", "new")}
	set := &apps.StatefulSet{Status: apps.StatefulSetStatus{UpdateRevision: "new"}}
	assert.Equal(t, []string{"a", "b"}, Outdated(set, pods))

	set.Spec.UpdateStrategy.RollingUpdate = &apps.RollingUpdateStatefulSetStrategy{Partition: new(int32(1))}
	assert.Equal(t, []string{"b"}, Outdated(set, pods))

	set.Spec.UpdateStrategy = apps.StatefulSetUpdateStrategy{Type: apps.OnDeleteStatefulSetStrategyType}
	assert.Empty(t, Outdated(set, pods))
}
