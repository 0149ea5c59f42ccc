package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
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
	workload, found := all["StatefulSet etcd/etcd"]
	if !found {
		workload = all["Deployment etcd/etcd-alfa"]
	}
	assert.Equal(t, "etcd-tls", at(podSpec(workload), "volumes/tls/secret/secretName"))
	assert.NotContains(t, all, "Certificate etcd/etcd")
}

func TestFirstInstallationUpgradesToProduction(t *testing.T) {
	t.Parallel()
	page := pagetest.Read(t, installPage)
	withHelm, err := templateAsGiven(t, "etcd", "helm", "-f", valuesFile(t, parse(t, page.Block("values"))))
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

// Every later step of the manual adds to the values file, so an installation must not depend on flags.
func TestChartPagesUseOneValuesFile(t *testing.T) {
	t.Parallel()
	install, readme := pagetest.Read(t, installPage), pagetest.Read(t, "helm/README.md")
	for _, command := range []string{install.Block("helm"), readme.Block("change-config"), readme.Block("production-install")} {
		assert.Contains(t, command, " -f etcd-values.yaml")
		assert.NotContains(t, command, "--set")
	}
}

// expandNames returns the words of a command line, with its braces expanded.
func expandNames(t *testing.T, line string) []string {
	t.Helper()
	out, err := run([]string{"bash", "-c"}, "echo "+line)
	require.NoError(t, err)
	return strings.Fields(out)
}

func TestChartMembersAreInThePrintedCertificate(t *testing.T) {
	t.Parallel()
	page := pagetest.Read(t, installPage)
	_, command, _ := strings.Cut(page.Block("certificates"), "\n")
	values := valuesFile(t, parse(t, page.Block("values")))
	all := mustTemplate(t, "etcd", "helm", "-f", values, "--set", "members=9")
	for i := range 9 {
		assert.Contains(t, expandNames(t, command), fmt.Sprintf("etcd-%d.%s", i, config(t, all, "ConfigMap etcd/etcd")["discovery-srv"]))
	}
	_, err := template(t, "etcd", "helm", "-f", values, "--set", "members=10")
	assert.ErrorContains(t, err, "members")
}

// Without releaseName, Flux would name the release etcd-etcd.
func TestFluxReleaseIsInThePrintedCertificate(t *testing.T) {
	t.Parallel()
	spec := get(parse(t, pagetest.Read(t, "helm/README.md").Block("flux")), "spec")
	_, command, _ := strings.Cut(pagetest.Read(t, installPage).Block("certificates"), "\n")
	dir := strings.TrimPrefix(fmt.Sprint(at(spec, "chart/spec/chart")), "deploy/")

	all, err := templateAsGiven(t, fmt.Sprint(get(spec, "releaseName")), dir,
		"--namespace", fmt.Sprint(get(spec, "targetNamespace")), "-f", valuesFile(t, get(spec, "values")))

	require.NoError(t, err)
	requireCertificates(t, all)
	assert.Contains(t, expandNames(t, command), fmt.Sprint("etcd-0.", config(t, all, "ConfigMap etcd/etcd")["discovery-srv"]))
	assert.Equal(t, lastWord(pagetest.Read(t, "helm/README.md").Block("production-install")), get(spec, "timeout"))
}

// The example is merged into the values of a running release, and the hook removes members if their number falls.
func TestProductionExampleKeepsTheMembers(t *testing.T) {
	t.Parallel()
	all := mustTemplate(t, "etcd", "helm", "-f", valuesFile(t, object{"members": 5}), "-f", production, "--set", withEncryption)
	expect(t, all["StatefulSet etcd/etcd"], map[string]string{"spec/replicas": "5"})
}

func TestOwnNamesMatchTheirCertificate(t *testing.T) {
	t.Parallel()
	page := pagetest.Read(t, installPage)
	pattern := strings.Trim(regexp.MustCompile("`NAME-.*`").FindString(page.Text), "`")
	hosts := expandNames(t, strings.NewReplacer("NAMESPACE", "db", "NAME", "shop-etcd").Replace(pattern))
	values := valuesFile(t, parse(t, page.Block("values")+"\n"+page.Block("own-names-values")))
	const kustomization = "namespace: db\nresources: [../overlays/secret]\ntransformers: [../parameters]\n"
	for name, all := range map[string]map[string]object{
		"Helm":      chart(t, "--namespace", "db", "-f", values),
		"kustomize": overlay(t, kustomization+page.Block("own-names-kustomization")),
	} {
		t.Run(name, func(t *testing.T) {
			set := all["StatefulSet db/shop-etcd"]
			assert.Equal(t, "fast", get(set, "spec", "volumeClaimTemplates", 0, "spec", "storageClassName"))
			assert.Equal(t, "etcd-tls", at(podSpec(set), "volumes/tls/secret/secretName"))
			assert.Contains(t, hosts, fmt.Sprint("shop-etcd-0.", config(t, all, "ConfigMap db/shop-etcd")["discovery-srv"]))
			assert.Contains(t, all, "Service db/shop-etcd-client")
			assert.Contains(t, hosts, "shop-etcd-client.db.svc")
		})
	}
}

func TestPrintedKustomizationsRequireCertificates(t *testing.T) {
	t.Parallel()
	applied := regexp.MustCompile(`kubectl apply -k deploy/(\S+)`)
	checked := 0
	for _, page := range manualPages(t) {
		for _, match := range applied.FindAllStringSubmatch(page.Text, -1) {
			checked++
			requireCertificates(t, kustomize(t, match[1]))
		}
	}
	assert.NotZero(t, checked)
	requireCertificates(t, overlay(t, pagetest.Read(t, "../plugins/kubernetes/README.md").All("yaml")[0].Text))
}

func TestNamedOverlayHasTheMembersOfNamed(t *testing.T) {
	t.Parallel()
	plain := kustomize(t, "kubernetes/named")
	// Running clusters build on named, and TLS would stop them.
	assert.Equal(t, "http://0.0.0.0:2380", config(t, plain, "ConfigMap etcd/etcd")["listen-peer-urls"])
	assert.ElementsMatch(t, keys(plain), keys(kustomize(t, "kubernetes/overlays/named")))

	all := overlay(t, "namespace: etcd\nresources: [../overlays/named]\ncomponents: [../components/heal]\ntransformers: [../parameters]\n")
	assert.Equal(t, "etcd-server-ssl", get(all["Service etcd/etcd"], "spec", "ports", 1, "name"))
	for _, name := range []string{"Deployment etcd/etcd-alfa", "Deployment etcd/etcd-bravo", "Deployment etcd/etcd-charlie"} {
		assert.Equal(t, get(plain[name], "spec", "selector"), get(all[name], "spec", "selector"))
		pod := podSpec(all[name])
		assert.Equal(t, []string{"etcdinit", "promote"}, names(get(pod, "initContainers")))
		for _, container := range containersInStartOrder(pod) {
			assert.Equal(t, "/etc/etcd-tls", at(container, "volumeMounts/tls/mountPath"), "%s: %s", name, get(container, "name"))
		}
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
			for _, base := range []string{"overlays/secret", "overlays/named"} { // a StatefulSet, and Deployments
				own := strings.Replace(text, "overlays/secret", base, 1)
				require.NoError(t, os.WriteFile(filepath.Join(dir, "own/kustomization.yaml"), []byte(own), 0o600))
				_, err := run(tool(t, "kustomize"), "build", filepath.Join(dir, "own"))
				assert.ErrorContains(t, err, "would turn TLS off", base)
			}
		})
	}
}
