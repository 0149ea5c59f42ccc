package deploy

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestChartWarnsOfLowerQuota(t *testing.T) {
	t.Parallel()
	dir := chartWithNotes(t)
	for _, tt := range []struct {
		name   string
		before string // the line in the live ConfigMap
		after  string // the value in the values file
		want   string
	}{
		{"back to the chart's default", "quota-backend-bytes: 4294967296", "2147483648", "from 4294967296 to 2147483648"},
		{"a quantity", "quota-backend-bytes: 2147483648", "1.5Gi", "from 2147483648 to 1610612736"},
		{"strings", `quota-backend-bytes: "4294967296"`, `"999999999"`, "from 4294967296 to 999999999"},
		{"floats", "quota-backend-bytes: 8.589934592e+09", "3.0e+9", "from 8589934592 to 3000000000"},
		{"unset before", "log-level: info", "1Gi", "from 2147483648 to 1073741824"},
		{"unset after", "quota-backend-bytes: 4294967296", "null", "from 4294967296 to 2147483648"},
		{"zero after", "quota-backend-bytes: 4294967296", "0", "from 4294967296 to 2147483648"},
		{"unlimited before", "quota-backend-bytes: -1", "8Gi", "from unlimited to 8589934592"},

		{"the same size as a quantity", "quota-backend-bytes: 2147483648", "2Gi", ""},
		{"raised", "quota-backend-bytes: 999999999", "2147483648", ""},
		{"raised by unsetting", "quota-backend-bytes: 1073741824", "null", ""},
		{"unlimited after", "quota-backend-bytes: 4294967296", "-1", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			live := map[string]object{"config": {
				"apiVersion": "v1", "kind": "ConfigMap", "metadata": object{"name": "etcd"}, "data": object{"etcd.yaml": tt.before},
			}}
			values := valuesFile(t, parse(t, "config: {quota-backend-bytes: "+tt.after+"}"))
			notes := fmt.Sprint(at(mustUpgrade(t, live, dir, "-f", values)["ConfigMap etcd/notes"], "data/text"))
			const warning = "WARNING: This upgrade lowers config.quota-backend-bytes "
			if tt.want == "" {
				assert.NotContains(t, notes, warning)
				return
			}
			assert.Contains(t, notes, warning+tt.want+".")
			assert.Contains(t, notes, `"A full quota" in docs/operations-kubernetes.md`)
		})
	}
}

func TestChartInstallsLowQuotaWithoutWarning(t *testing.T) {
	t.Parallel()
	all := mustTemplate(t, "etcd", chartWithNotes(t), "--set", "config.quota-backend-bytes=1Gi")
	assert.NotContains(t, at(all["ConfigMap etcd/notes"], "data/text"), "WARNING")
}

// A ResourceQuota on limits.cpu rejects a pod if one of its containers lacks that limit.
func TestChartLimitsReachEveryContainer(t *testing.T) {
	t.Parallel()
	const everyPod = withClaim + ",defrag.enabled=true,recovery.enabled=true,etcdinit.ifRunning=replace"
	for _, set := range []string{everyPod, everyPod + "," + withAuth, withExec + "," + withTLS} {
		all := mustTemplate(t, "etcd", "helm", "--set", set, "--set", "resources.limits.cpu=1,etcdinit.resources.limits.cpu=250m")
		assert.Contains(t, all, "Pod etcd/etcd-test")
		for name, o := range all {
			for _, kind := range []string{"initContainers", "containers"} {
				containers, _ := get(podSpec(o), kind).([]any)
				for _, container := range containers {
					assert.NotNil(t, at(container, "resources/limits/cpu"), "%s: %s, container %s", set, name, get(container, "name"))
				}
			}
		}
	}
}
