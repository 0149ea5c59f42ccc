package systemd_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// settings returns a file's lines without the comments and empty lines.
func settings(t *testing.T, path string) []string {
	t.Helper()
	return slices.DeleteFunc(lines(t, path), func(line string) bool { return line == "" || strings.HasPrefix(line, "#") })
}

// The end-to-end test that tries the ports from another machine reads the README.
func TestQuickStartHasTheReadmesConfiguration(t *testing.T) {
	printed := pagetest.Read(t, "../../README.md").All("yaml")[0].Text
	assert.Equal(t, strings.Split(printed, "\n"), settings(t, "quick-start/etcd.yaml"))
}

func TestProvisioningInstallsTheQuickStart(t *testing.T) {
	for _, path := range glob(t, "provisioning/*.yaml") {
		assert.Contains(t, strings.Join(settings(t, path), "\n"), "quick-start/etcd.yaml", path)
	}
}

// Users' playbooks overwrite the configuration of running members with this file.
func TestConfigFileKeepsItsSettings(t *testing.T) {
	assert.Equal(t, []string{
		"data-dir: /var/lib/etcd/default",
		"listen-peer-urls: http://0.0.0.0:2380",
		"listen-client-urls: http://0.0.0.0:2379",
		"initial-cluster-token: etcd.example.org",
		"discovery-srv: example.org",
	}, settings(t, "config-file/etcd.yaml"))
}

// A restore setting would stop the first start, or restore without a person.
func TestProductionWaitsForAManualRestore(t *testing.T) {
	shipped := settings(t, "production/etcdinit.env")
	assert.NotEmpty(t, values(shipped, "SNAPSHOT_LOCATION"))
	assert.Empty(t, values(shipped, "ETCDINIT_RESTORE_SNAPSHOT"))
	assert.Contains(t, pagetest.Read(t, "../../docs/install-systemd.md").Block("backups"), "'ETCDINIT_RESTORE_SNAPSHOT=manual://'")
}
