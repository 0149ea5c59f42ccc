package deploy

import (
	"reflect"
	"strings"
	"testing"
)

// These are the variable that names a member after its pod, and two that a user may give instead.
const (
	selfNameOfPod  = "{name: ETCDINIT_SELF_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}"
	selfNameOfNode = "{name: ETCDINIT_SELF_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}"
	selfIPOfNode   = "{name: ETCDINIT_SELF_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}"
)

// wantIdentity fails unless want is the only variable that identifies the member in a container.
func wantIdentity(t *testing.T, all map[string]object, container, want string) {
	t.Helper()
	env, _ := at(podSpec(all["StatefulSet etcd/etcd"]), container+"/env").([]any)
	got := []any{}
	for _, variable := range env {
		if name, _ := get(variable, "name").(string); strings.HasPrefix(name, "ETCDINIT_SELF_") {
			got = append(got, variable)
		}
	}
	if !reflect.DeepEqual(got, parse(t, "["+want+"]")) {
		t.Errorf("%s has %v, want [%s]", container, got, want)
	}
}

func TestChartNamesPodsOnTheHostNetwork(t *testing.T) {
	t.Parallel()
	const exec = "etcdinit: {exec: true}, image: {repository: both}"
	for _, tt := range []struct{ name, values, container, want string }{
		{"init container", "", "initContainers/etcdinit", selfNameOfPod},
		{"exec", exec, "containers/etcd", selfNameOfPod},
		{"recovery", "recovery: {enabled: true}", "initContainers/recovery", selfNameOfPod},
		{"own name", "etcdinit: {env: [" + selfNameOfNode + "]}", "initContainers/etcdinit", selfNameOfNode},
		{"own address", "etcdinit: {env: [" + selfIPOfNode + "]}", "initContainers/etcdinit", selfIPOfNode},
		{"own name with exec", exec + ", extraEnv: [" + selfNameOfNode + "]", "containers/etcd", selfNameOfNode},
	} {
		t.Run(tt.name, func(t *testing.T) {
			values := valuesFile(t, parse(t, "{"+tt.values+"}"))
			wantIdentity(t, chart(t, "--set", "hostNetwork=true", "-f", values), tt.container, tt.want)
		})
	}
}

func TestComponentNamesPodsOnTheHostNetwork(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ components, own, container, want string }{
		{"hostnetwork", "", "initContainers/etcdinit", selfNameOfPod},
		{"hostnetwork exec", "", "containers/etcd", selfNameOfPod},
		{"exec hostnetwork", "", "containers/etcd", selfNameOfPod},
		{"exec hostnetwork", "", "initContainers/etcdinit", ""},
		{"loadbalancer hostnetwork", "", "initContainers/etcdinit", selfNameOfPod},
		{"hostnetwork recovery", "", "initContainers/recovery", selfNameOfPod},
		{"hostnetwork", selfNameOfNode, "initContainers/etcdinit", selfNameOfNode},
		{
			"hostnetwork", "{name: ETCDINIT_SELF_NAME, value: own, valueFrom: null}",
			"initContainers/etcdinit", "{name: ETCDINIT_SELF_NAME, value: own}",
		},
		{"hostnetwork", "{name: ETCDINIT_SELF_NAME, $patch: delete}", "initContainers/etcdinit", ""},
	} {
		t.Run(tt.components, func(t *testing.T) {
			text := "resources: [../base]\ncomponents: [../components/" + strings.ReplaceAll(tt.components, " ", ", ../components/") + "]\n"
			if tt.own != "" {
				text += "patches:\n- patch: |\n    apiVersion: apps/v1\n    kind: StatefulSet\n    metadata: {name: etcd}\n" +
					"    spec: {template: {spec: {initContainers: [{name: etcdinit, env: [" + tt.own + "]}]}}}\n"
			}
			wantIdentity(t, overlay(t, text), tt.container, tt.want)
		})
	}
}
