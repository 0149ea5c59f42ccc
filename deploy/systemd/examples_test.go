package systemd_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// settings returns a file's lines without the comments and empty lines.
func settings(t *testing.T, path string) []string {
	t.Helper()
	return slices.DeleteFunc(lines(t, path), func(line string) bool { return line == "" || strings.HasPrefix(line, "#") })
}

// The end-to-end test that tries the ports from another machine reads the README.
func TestHostsFileHasTheReadmesConfiguration(t *testing.T) {
	printed := pagetest.Read(t, "../../README.md").All("yaml")[0].Text
	assert.Equal(t, strings.Split(printed, "\n"), settings(t, "production/etcd.yaml"))
}

var secretFile = regexp.MustCompile(`/etc/etcd/tls/[a-z.]+`)

// secretFiles returns the paths of the certificates and keys that these settings name.
func secretFiles(text string) []string {
	paths := secretFile.FindAllString(text, -1)
	slices.Sort(paths)
	return slices.Compact(paths)
}

func hostsFile(t *testing.T) string {
	t.Helper()
	return strings.Join(settings(t, "production/etcd.yaml"), "\n")
}

func TestProvisioningInstallsTheHostsFiles(t *testing.T) {
	secrets := secretFiles(hostsFile(t))
	require.Len(t, secrets, 4)
	for _, path := range glob(t, "provisioning/*.yaml") {
		example := strings.Join(settings(t, path), "\n")
		assert.Contains(t, example, "production/etcd.yaml", path)
		for _, secret := range secrets {
			assert.Contains(t, example, filepath.Base(secret), path)
		}
	}
}

func TestDebianStepsAreClosedLikeTheHostsFile(t *testing.T) {
	variables := pagetest.ReadSection(t, "../../docs/add-to-unit.md#with-debians-package").All("ini")[0].Text
	assert.Equal(t, secretFiles(hostsFile(t)), secretFiles(variables))
	assert.NotContains(t, variables, "http://")
	assert.Subset(t, strings.Split(variables, "\n"), []string{
		"ETCD_LISTEN_PEER_URLS=https://0.0.0.0:2380", "ETCD_PEER_CLIENT_CERT_AUTH=true", "ETCD_PEER_CERT_ALLOWED_CN=etcd",
		"ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:2379", "ETCD_CLIENT_CERT_AUTH=true",
	})
}

// On systemd 257, "systemctl status" omits the log of a run that will be retried.
func TestFailedStartLeadsToTheJournal(t *testing.T) {
	for _, page := range []string{"install-systemd.md", "add-to-unit.md"} {
		assert.Contains(t, pagetest.ReadSection(t, "../../docs/"+page+"#if-etcd-does-not-start").Text, "Run `journalctl -u etcd ", page)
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

// Playbooks and user data from v1.19.0 install this file on running members.
func TestQuickStartKeepsItsSettings(t *testing.T) {
	security := []string{
		"cert-file: /etc/etcd/tls.crt", "key-file: /etc/etcd/tls.key", "trusted-ca-file: /etc/etcd/tls.crt", "client-cert-auth: true",
	}
	assert.Equal(t, slices.Concat([]string{
		"data-dir: /var/lib/etcd/default",
		"listen-peer-urls: https://0.0.0.0:2380",
		"listen-client-urls: https://0.0.0.0:2379",
		"initial-cluster-token: etcd.example.org",
		"discovery-srv: example.org",
		"peer-transport-security:",
	}, security, []string{"client-transport-security:"}, security), trimmed(settings(t, "quick-start/etcd.yaml")))
}

func trimmed(lines []string) (result []string) {
	for _, line := range lines {
		result = append(result, strings.TrimSpace(line))
	}
	return result
}

// Copies of v1.19.0's production steps install this file before the first start, which a restore setting would stop.
func TestProductionSettingsHaveNoRestore(t *testing.T) {
	shipped := settings(t, "production/etcdinit.env")
	assert.NotEmpty(t, values(shipped, "SNAPSHOT_LOCATION"))
	assert.Empty(t, values(shipped, "ETCDINIT_RESTORE_SNAPSHOT"))
}

func TestBackupsStepKeepsARestoreThatIsSet(t *testing.T) {
	step, _, _ := strings.Cut(pagetest.Read(t, "../../docs/install-systemd.md").Block("backups"), "\nsystemctl")
	const restore = "ETCDINIT_RESTORE_SNAPSHOT"
	for before, want := range map[string]string{
		"ETCDINIT_SIZE=3":              "manual://",
		restore + "=":                  "manual://",
		restore + "=s3://backups/etcd": "s3://backups/etcd",
	} {
		file := filepath.Join(t.TempDir(), "etcdinit.env")
		require.NoError(t, os.WriteFile(file, []byte(before), 0o600))
		script := strings.ReplaceAll(step, "/etc/etcd/etcdinit.env", file) + "\n. " + file + "; printf %s $" + restore
		out, err := exec.CommandContext(t.Context(), "sh", "-ec", script).CombinedOutput()
		require.NoError(t, err, "%s", out)
		assert.Equal(t, want, string(out), before)
	}
}
