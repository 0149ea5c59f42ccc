package deploy

import (
	"net/url"
	"path"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/discovery/execplugin"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// With the values of the plugin guide, each container that is given the source can run its plugin.
func TestChartValuesOfThePluginGuide(t *testing.T) {
	t.Parallel()
	values := valuesFile(t, parse(t, pagetest.Read(t, "../plugins/README.md").Block("chart-values")))
	const features = "recovery.enabled=true,etcdinit.ifRunning=replace,defrag.enabled=true," + withAuth + "," + withClaim
	for _, tt := range []struct {
		name, set string
		callers   []string
	}{
		{"defaults", "members=3", []string{"etcdinit"}},
		{"all features", features, []string{"recovery", "etcdinit", "promote", "auth-bootstrap"}},
		{"exec", features + "," + withExec, []string{"recovery", "etcd", "auth-bootstrap"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var callers []string
			for _, o := range mustTemplate(t, "etcd", "helm", "-f", values, "--set", tt.set) {
				pod := podSpec(o)
				for _, container := range containersInStartOrder(pod) {
					wantRestricted(t, pod, container)
					if at(container, "env/ETCDINIT_DISCOVERY") != nil {
						callers = append(callers, get(container, "name").(string))
						wantPlugin(t, pod, container)
					}
				}
			}
			assert.Equal(t, tt.callers, callers)
		})
	}
}

func containersInStartOrder(pod any) []any {
	var all []any
	for _, kind := range []string{"initContainers", "containers"} {
		list, _ := get(pod, kind).([]any)
		all = append(all, list...)
	}
	return all
}

// wantRestricted checks the fields that the Pod Security Standard "restricted" requires to be set.
func wantRestricted(t *testing.T, pod, container any) {
	t.Helper()
	expect(t, pod, map[string]string{"securityContext/runAsNonRoot": "true", "securityContext/seccompProfile/type": "RuntimeDefault"})
	expect(t, container, map[string]string{
		"securityContext": "{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}",
	})
}

// wantPlugin checks that the pod's first container copies the plugin to a volume that the caller mounts,
// and that the caller has the plugin's variables.
func wantPlugin(t *testing.T, pod, caller any) {
	t.Helper()
	source, err := url.Parse(at(caller, "env/ETCDINIT_DISCOVERY/value").(string))
	require.NoError(t, err)
	dir := execplugin.DefaultDirs()[0]
	copier := containersInStartOrder(pod)[0]
	assert.Contains(t, get(copier, "command"), path.Join(dir, source.Opaque))
	assert.Equal(t, object{"name": "plugins", "mountPath": dir}, at(copier, "volumeMounts/plugins"))
	assert.Equal(t, dir, at(caller, "volumeMounts/plugins/mountPath"))
	assert.NotNil(t, at(pod, "volumes/plugins/emptyDir"))
	require.NotEmpty(t, source.Query()["env"])
	for _, name := range source.Query()["env"] {
		assert.NotNil(t, at(caller, "env/"+name+"/valueFrom/secretKeyRef"), name)
	}
}
