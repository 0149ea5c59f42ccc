package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// lastWord returns the last argument of a block's last command.
func lastWord(block string) string {
	words := strings.Fields(block)
	return words[len(words)-1]
}

// requireCertificates checks that both ports require a certificate, and that the peer port admits only members.
func requireCertificates(t *testing.T, all map[string]object) {
	t.Helper()
	etcd := config(t, all, "ConfigMap etcd/etcd")
	expect(t, etcd, map[string]string{
		"listen-peer-urls":                           "https://0.0.0.0:2380",
		"listen-client-urls":                         "https://0.0.0.0:2379",
		"peer-transport-security/client-cert-auth":   "true",
		"client-transport-security/client-cert-auth": "true",
	})
	peers := etcd["peer-transport-security"]
	assert.True(t, get(peers, "allowed-cn") != nil || get(peers, "allowed-hostname") != nil, "clients can use the peer port")
	assert.Equal(t, "etcd-tls", at(podSpec(all["StatefulSet etcd/etcd"]), "volumes/tls/secret/secretName"))
	assert.NotContains(t, all, "Certificate etcd/etcd")
}

func TestFirstInstallationUpgradesToProduction(t *testing.T) {
	t.Parallel()
	page := pagetest.Read(t, installPage)
	withHelm, err := templateAsGiven(t, "etcd", "helm", "--set", lastWord(page.Block("helm")))
	require.NoError(t, err)
	for name, tt := range map[string]struct{ first, later map[string]object }{
		"Helm": {withHelm, mustUpgrade(t, withHelm, "helm", "-f", production, "--set", withEncryption)},
		"kustomize": {
			kustomize(t, strings.TrimPrefix(lastWord(page.Block("kustomize")), "deploy/")),
			overlay(t, pagetest.Read(t, "kubernetes/README.md").Block("backup-kustomization")),
		},
	} {
		t.Run(name, func(t *testing.T) {
			requireCertificates(t, tt.first)
			requireCertificates(t, tt.later)
			const set = "StatefulSet etcd/etcd"
			for _, immutable := range []string{"selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates"} {
				assert.Equal(t, get(tt.first[set], "spec", immutable), get(tt.later[set], "spec", immutable), immutable)
			}
		})
	}
}

func TestSecretOverlayHasTheSettingsOfTheTLSComponent(t *testing.T) {
	t.Parallel()
	got := config(t, kustomize(t, "kubernetes/overlays/secret"), "ConfigMap etcd/etcd")
	delete(got["peer-transport-security"].(object), "allowed-cn")
	assert.Equal(t, config(t, kustomize(t, "kubernetes/overlays/tls"), "ConfigMap etcd/etcd"), got)
}

func TestNoComponentTurnsTLSOff(t *testing.T) {
	t.Parallel()
	components, err := os.ReadDir("kubernetes/components")
	require.NoError(t, err)
	for _, component := range components {
		name := component.Name()
		if name == "tls" { // This is the alternative to the overlay.
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			list := "../components/" + name
			if name == "backup-encryption" {
				list = "../components/backup, " + list
			}
			text := "namespace: etcd\nresources: [../overlays/secret]\ncomponents: [" + list + "]\ntransformers: [../parameters]\n"
			if name != "ipv6" {
				requireCertificates(t, overlay(t, text))
				return
			}
			dir := t.TempDir()
			for _, link := range []string{"overlays", "components", "parameters"} {
				target, err := filepath.Abs(filepath.Join("kubernetes", link))
				require.NoError(t, err)
				require.NoError(t, os.Symlink(target, filepath.Join(dir, link)))
			}
			require.NoError(t, os.Mkdir(filepath.Join(dir, "own"), 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(dir, "own/kustomization.yaml"), []byte(text), 0o600))
			_, err := run(tool(t, "kustomize"), "build", filepath.Join(dir, "own"))
			assert.ErrorContains(t, err, "would turn TLS off")
		})
	}
}
