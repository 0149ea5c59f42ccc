package systemd_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

const metricsFile = "/var/lib/etcdinit/etcdinit.prom"

// Without this file, the alerts for a refusal, a wait, a certificate, a risk and a missing snapshot never fire.
func TestUnitsWriteTheMetricsOfTheAlerts(t *testing.T) {
	assert.Contains(t, pagetest.Read(t, "../../docs/install-systemd.md").Block("metrics"), metricsFile)

	units := etcdUnits(t)
	delete(units, "provisioning/butane.yaml") // This is a drop-in for exec/etcd.service.
	units["the guide's drop-in"] = pagetest.Read(t, "../../docs/hosts/README.md").All("ini")[0].Text
	runsEtcdinit := regexp.MustCompile(`(?m)^ExecStart.*etcdinit (init|exec) `)
	checked := 0
	for name, unit := range units {
		if !runsEtcdinit.MatchString(unit) {
			continue
		}
		checked++
		assert.Contains(t, unit, "\nEnvironment=ETCDINIT_METRICS_FILE="+metricsFile+"\n", name)
		if strings.Contains(unit, "\nProtectSystem=strict\n") {
			assert.Contains(t, values(strings.Split(unit, "\n"), "ReadWritePaths"), "-/var/lib/etcdinit", name)
		}
	}
	assert.GreaterOrEqual(t, checked, 8)
}

func TestKubeadmPatchWritesTheMetricsToTheHost(t *testing.T) {
	patch := strings.Join(lines(t, "../hosts/kubeadm/etcd-settings+strategic.yaml"), "\n")
	assert.Contains(t, patch, "- {name: ETCDINIT_METRICS_FILE, value: "+metricsFile+"}")
	assert.Contains(t, patch, "- {name: etcdinit-metrics, mountPath: /var/lib/etcdinit}")
	assert.Contains(t, patch, "- {name: etcdinit-metrics, hostPath: {path: /var/lib/etcdinit, type: DirectoryOrCreate}}")
}
