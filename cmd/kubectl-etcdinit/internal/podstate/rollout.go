package podstate

import (
	"cmp"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
)

// Outdated returns the names of the pods that the StatefulSet's rollout has yet to restart. pods has one pod for each
// replica, by ordinal. During the pause of minReadySeconds, all pods are ready although the rollout goes on.
func Outdated(set *apps.StatefulSet, pods []*core.Pod) (names []string) {
	strategy := set.Spec.UpdateStrategy
	if strategy.Type == apps.OnDeleteStatefulSetStrategyType {
		return nil
	}
	partition := *cmp.Or(cmp.Or(strategy.RollingUpdate, &apps.RollingUpdateStatefulSetStrategy{}).Partition, new(int32))
	for i, p := range pods {
		if i >= int(partition) && IsLive(p) && !HasCurrentTemplate(set, p) {
			names = append(names, p.Name)
		}
	}
	return names
}

// HasCurrentTemplate reports whether the pod was created from the StatefulSet's latest template.
func HasCurrentTemplate(set *apps.StatefulSet, p *core.Pod) bool {
	return p.Labels[apps.StatefulSetRevisionLabel] == set.Status.UpdateRevision
}
