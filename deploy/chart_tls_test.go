package deploy

import (
	"fmt"
	"maps"
	"testing"
)

// podState describes one pod of a running release.
type podState struct {
	values   string // the values that rendered its template
	ready    bool
	revision string
}

// currentRevision is the last revision with which all pods were ready.
const currentRevision = "current"

// runningRelease returns the objects of a release with these values and pods. A nil pod does not exist.
func runningRelease(t *testing.T, values string, pods ...*podState) map[string]object {
	t.Helper()
	const name = "StatefulSet etcd/etcd"
	members := fmt.Sprintf("members=%d,", len(pods))
	live := chart(t, "--set", members+values)
	templates := map[string]any{values: podTemplate(live[name])}
	ready := 0
	for i, state := range pods {
		if state == nil {
			continue
		}
		if templates[state.values] == nil {
			templates[state.values] = podTemplate(chart(t, "--set", members+state.values)[name])
		}
		condition := "False"
		if state.ready {
			condition = "True"
			ready++
		}
		podName := fmt.Sprint("etcd-", i)
		live[podName] = object{
			"apiVersion": "v1",
			"kind":       "Pod",
			"metadata":   object{"name": podName, "labels": object{"controller-revision-hash": state.revision}},
			"spec":       get(templates[state.values], "spec"),
			"status":     object{"conditions": []object{{"type": "Ready", "status": condition}}},
		}
	}
	live[name]["status"] = object{"readyReplicas": ready, "currentRevision": currentRevision}
	return live
}

func TestChartRejectsTLSChange(t *testing.T) {
	t.Parallel()
	const (
		moveToTLS  = `follow "Move to TLS"`
		passValues = "Pass the release's values file"
	)
	var (
		plain        = &podState{ready: true, revision: currentRevision}
		secure       = &podState{values: withTLS, ready: true, revision: currentRevision}
		secureDown   = &podState{values: withTLS, revision: currentRevision}
		newSecure    = &podState{values: withTLS, ready: true, revision: "new"}
		newSecureBad = &podState{values: withTLS, revision: "new"}
		newPlainBad  = &podState{revision: "new"}
	)
	type pods = []*podState
	for _, tt := range []struct {
		name          string
		before, after string
		pods          pods
		want          string
	}{
		{name: "enable", after: withTLS, pods: pods{plain, plain, plain}, want: moveToTLS},
		{name: "enable with two members", after: withTLS, pods: pods{plain, plain}, want: moveToTLS},
		{name: "disable", before: withTLS, pods: pods{secure, secure, secure}, want: passValues},
		{name: "disable while a member is down", before: withTLS, pods: pods{secure, secure, secureDown}, want: passValues},
		{name: "disable during another rollout", before: withTLS, pods: pods{secure, nil, newSecure}, want: passValues},
		{name: "disable after a manual rollout", before: withTLS, pods: pods{newSecure, newSecure, newSecure}, want: passValues},

		{name: "another value", before: withTLS, after: withTLS + ",config.heartbeat-interval=150", pods: pods{secure, secure, secure}},
		{name: "a single member", after: withTLS, pods: pods{plain}},
		{name: "OnDelete", after: withTLS + ",updateStrategy.type=OnDelete", pods: pods{plain, plain, plain}},
		{name: "no quorum", before: withTLS, pods: pods{secureDown, secureDown, secure}},
		{name: "undo before any pod has restarted", before: withTLS, pods: pods{plain, plain, plain}},
		{name: "undo with the first pod stuck", after: withTLS, pods: pods{secure, secure, newPlainBad}},
		{name: "undo with the first pod ready", before: withTLS, pods: pods{plain, plain, newSecure}},
		{name: "undo while the last pod restarts", before: withTLS, pods: pods{nil, newSecure, newSecure, newSecure, newSecure}},
		{name: "undo after all pods have restarted", before: withTLS, pods: pods{newSecureBad, newSecureBad, newSecureBad}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			live := runningRelease(t, tt.before, tt.pods...)
			_, err := upgrade(t, live, "helm", "--set", fmt.Sprintf("members=%d,%s", len(tt.pods), tt.after))
			refused(t, err, tt.want)
		})
	}
}

func TestChartTLSCheckIgnoresSidecarPorts(t *testing.T) {
	t.Parallel()
	const sidecar = "extraContainers[0].name=proxy,extraContainers[0].image=proxy," +
		"extraContainers[0].ports[0].name=etcd-server,extraContainers[0].ports[0].containerPort=12380"
	pod := &podState{values: sidecar, ready: true, revision: currentRevision}
	live := runningRelease(t, sidecar, pod, pod, pod)
	mustUpgrade(t, live, "helm", "--set", sidecar)
	_, err := upgrade(t, live, "helm", "--set", sidecar+","+withTLS)
	refused(t, err, "is running without TLS")
}

// Helm may have changed the ConfigMap in an upgrade whose StatefulSet Kubernetes rejected.
func TestChartAllowsUndoOfFailedTLSChange(t *testing.T) {
	t.Parallel()
	secure := &podState{values: withTLS, ready: true, revision: currentRevision}
	live := runningRelease(t, withTLS, secure, secure, secure)
	maps.Copy(live["ConfigMap etcd/etcd"], chart(t)["ConfigMap etcd/etcd"])
	mustUpgrade(t, live, "helm", "--set", withTLS)
	_, err := upgrade(t, live, "helm")
	refused(t, err, "is running with TLS")
}
