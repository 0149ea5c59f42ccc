package deploy

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/transport"

	"github.com/etcdinit/etcdinit/internal/testkit/certtest"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

const (
	namespaceExample = "helm/examples/namespace.yaml"
	isOpen           = "every pod in the Kubernetes cluster could read"
	withPolicy       = "networkPolicy.enabled=true"
	withClients      = "networkPolicy.clients[0].podSelector.matchLabels.app=shop"
)

func TestChartRefusesOpenRelease(t *testing.T) {
	t.Parallel()
	for set, want := range map[string]string{
		"members=3": isOpen,
		withPolicy:  isOpen,
		withClients: isOpen,
		withAuth:    isOpen, // The peer port requires no password.
		withPolicy + "," + withClients + ",hostNetwork=true": isOpen,

		withPolicy + "," + withClients: "",
		withPolicy + "," + withAuth:    "",
		withTLS + ",hostNetwork=true":  "",
		"allowInsecure=true":           "",
	} {
		_, err := templateAsGiven(t, "etcd", "helm", "--set", set)
		refused(t, err, want)
	}
}

// printedFlags returns the flags of each indented line in a refusal, as a shell passes them.
func printedFlags(refusal error) (lines [][]string) {
	for _, line := range regexp.MustCompile(`(?m)^  --.*`).FindAllString(refusal.Error(), -1) {
		lines = append(lines, strings.Fields(strings.ReplaceAll(line, "'", "")))
	}
	return lines
}

// assertAllowsEgress checks that a NetworkPolicy, if there is one, does not cut off sidecars, discovery or a restore.
func assertAllowsEgress(t *testing.T, all map[string]object) {
	t.Helper()
	if policy := all["NetworkPolicy etcd/etcd"]; policy != nil {
		assert.Contains(t, at(policy, "spec/egress"), object{})
	}
}

func TestChartRefusalLeadsOut(t *testing.T) {
	t.Parallel()
	subchart := parent(t, "main: {allowInsecure: false}", "main")
	for name, tt := range map[string]struct {
		dir, set  string
		isUpgrade bool
		wantLines int
	}{
		"installation":  {dir: "helm", wantLines: 2},
		"upgrade":       {dir: "helm", isUpgrade: true, wantLines: 2},
		"subchart":      {dir: subchart, isUpgrade: true, wantLines: 2},
		"S3 backups":    {dir: "helm", set: withS3, wantLines: 2},
		"load balancer": {dir: "helm", set: "service.type=LoadBalancer", wantLines: 1},
		"sidecar":       {dir: "helm", set: "extraContainers[0].name=proxy,extraContainers[0].image=proxy", wantLines: 1},
		"host network":  {dir: "helm", set: "hostNetwork=true", wantLines: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			command := []string{"--set", tt.set, fmt.Sprint("--is-upgrade=", tt.isUpgrade)}
			_, err := templateAsGiven(t, "etcd", tt.dir, command...)
			require.ErrorContains(t, err, isOpen)
			assert.Equal(t, !tt.isUpgrade, strings.Contains(err.Error(), "install it with TLS"))
			lines := printedFlags(err)
			require.Len(t, lines, tt.wantLines)
			for _, flags := range lines {
				if tt.isUpgrade { // Without this flag, which helm template lacks, any --set drops the stored values.
					require.Equal(t, "--reset-then-reuse-values", flags[0])
					flags = flags[1:]
				}
				all, pasteErr := templateAsGiven(t, "etcd", tt.dir, slices.Concat(command, flags)...)
				require.NoError(t, pasteErr, flags)
				assertAllowsEgress(t, all)
			}
		})
	}
}

// sources returns the pod selectors from which a NetworkPolicy admits connections to a port.
func sources(t *testing.T, policy object, port int) (selectors []any) {
	t.Helper()
	require.NotNil(t, policy)
	for _, rule := range at(policy, "spec/ingress").([]any) {
		if !slices.ContainsFunc(get(rule, "ports").([]any), func(p any) bool { return get(p, "port") == port }) {
			continue
		}
		from, _ := get(rule, "from").([]any)
		require.NotEmpty(t, from, "every pod can reach port %d", port)
		for _, peer := range from {
			require.Len(t, peer, 1, "the policy admits other namespaces")
			require.Contains(t, peer, "podSelector")
			selectors = append(selectors, get(peer, "podSelector"))
		}
	}
	return selectors
}

func TestPolicyExamplesAdmitTheirNamespace(t *testing.T) {
	t.Parallel()
	withHelm, err := templateAsGiven(t, "etcd", "helm", "-f", namespaceExample)
	require.NoError(t, err)
	assertAllowsEgress(t, withHelm)
	withKustomize := kustomize(t, "kubernetes/overlays/networkpolicy")

	everyPod := object{}
	for _, policy := range []object{withHelm["NetworkPolicy etcd/etcd"], withKustomize["NetworkPolicy etcd/etcd-ingress"]} {
		assert.Contains(t, sources(t, policy, 2379), everyPod)
		assert.Equal(t, []any{at(policy, "spec/podSelector")}, sources(t, policy, 2380))
		assert.True(t, selects(at(policy, "spec/podSelector/matchLabels"), at(podTemplate(withHelm["StatefulSet etcd/etcd"]), "metadata/labels")))
	}
}

func TestChartPageValuesCloseThePorts(t *testing.T) {
	t.Parallel()
	for page, block := range map[string]string{"helm/README.md": "auth-values", "helm/BITNAMI.md": "takeover-values"} {
		all, err := templateAsGiven(t, "etcd", "helm", "-f", valuesFile(t, parse(t, pagetest.Read(t, page).Block(block))))
		require.NoError(t, err, page)
		assertAllowsEgress(t, all)
	}
}

func readCertificate(t *testing.T, path string) *x509.Certificate {
	t.Helper()
	block, _ := pem.Decode([]byte(readFile(t, path)))
	require.NotNil(t, block)
	certificate, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	return certificate
}

// etcd's own check, with the chart's default names, must accept every certificate with which members work.
func TestChartPeerPortAdmitsOnlyMembers(t *testing.T) {
	t.Parallel()
	const domain = ".store.etcd.svc.k8s.example"
	const values = withTLS + ",fullnameOverride=store,clusterDomain=k8s.example,image.tag=v3.5.15"
	peers := func(set string) any {
		return at(config(t, chart(t, "--set", set), "ConfigMap etcd/store"), "peer-transport-security")
	}
	security := peers(values)
	assert.Equal(t, security, peers(values+",members=9"), "adding members changes the configuration")
	var allowed []string
	for _, name := range get(security, "allowed-hostname").([]any) {
		allowed = append(allowed, name.(string))
	}

	ca := certtest.NewAuthority(t, "ca")
	for name, tt := range map[string]struct {
		names    []string
		isMember bool
	}{
		"shared":   {[]string{"store-0" + domain, "store-1" + domain, "store-2" + domain}, true},
		"wildcard": {[]string{"*" + domain}, true},
		"per-pod":  {[]string{"store-1" + domain}, true},
		"last-pod": {[]string{"store-8" + domain}, true},
		"client":   {[]string{"localhost", "app.etcd.svc.k8s.example"}, false},
		"nameless": {nil, false},
	} {
		leaf := certtest.Loopback()
		leaf.Names = tt.names
		files := ca.Issue(name, leaf)
		server, err := transport.TLSInfo{CertFile: files.CertFile, KeyFile: files.KeyFile, AllowedHostnames: allowed}.ServerConfig()
		require.NoError(t, err)
		err = server.VerifyPeerCertificate(nil, [][]*x509.Certificate{{readCertificate(t, files.CertFile)}})
		assert.Equal(t, tt.isMember, err == nil, "%s: %v", name, err)
	}
}
