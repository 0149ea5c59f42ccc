package deploy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// evictableVolumes is the annotation that lists the emptyDirs that Cluster Autoscaler may discard.
const evictableVolumes = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"

// One emptyDir that is not listed keeps Cluster Autoscaler from removing the pod's node.
func TestAutoscalerMayEvictMembers(t *testing.T) {
	t.Parallel()
	for name, workload := range map[string]any{
		"the chart":             chart(t, "--set", withAuth+",etcdinit.ifRunning=replace")["StatefulSet etcd/etcd"],
		"kustomize":             kustomize(t, "kubernetes/overlays/secret")["StatefulSet etcd/etcd"],
		"custom names":          kustomize(t, "kubernetes/named")["Deployment etcd/etcd-bravo"],
		"example.yaml":          manifestObject(t, "example.yaml", "StatefulSet"),
		"a new StatefulSet":     parse(t, pagetest.Read(t, "../docs/add-to-statefulset.md").Block("init-container")),
		"a running StatefulSet": parse(t, pagetest.Read(t, "../docs/add-to-running-statefulset.md").Block("prefix")),
	} {
		template := get(workload, "spec", "template")
		var emptyDirs []string
		for _, volume := range get(template, "spec", "volumes").([]any) {
			if get(volume, "emptyDir") != nil {
				emptyDirs = append(emptyDirs, fmt.Sprint(get(volume, "name")))
			}
		}
		assert.Equal(t, strings.Join(emptyDirs, ","), get(template, "metadata", "annotations", evictableVolumes), name)
	}
}

func TestChartLetsUsersListTheirOwnEmptyDirs(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"podAnnotations", "commonAnnotations"} {
		all := chart(t, "-f", valuesFile(t, object{key: object{evictableVolumes: "resolved,cache"}}))
		assert.Equal(t, "resolved,cache", get(all["StatefulSet etcd/etcd"], "spec", "template", "metadata", "annotations", evictableVolumes), key)
	}
}
