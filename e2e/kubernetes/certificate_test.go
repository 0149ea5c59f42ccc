//go:build kubernetes

package kubernetes

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/etcdinit/etcdinit/internal/testkit/certtest"
)

// certificateSpec has the fields of cert-manager's Certificate that the tests can issue.
type certificateSpec struct {
	SecretName, CommonName        string
	DNSNames, IPAddresses, Usages []string
	IssuerRef, PrivateKey         json.RawMessage
}

// splitCertificate returns the Certificate in these manifests, and all other objects.
func splitCertificate(t *testing.T, manifests string) (spec certificateSpec, others string) {
	t.Helper()
	const separator = "\n---\n"
	documents := strings.Split(manifests, separator)
	at := slices.IndexFunc(documents, func(d string) bool { return strings.Contains(d, "\nkind: Certificate\n") })
	require.NotEqual(t, -1, at, "no Certificate in:\n%s", manifests)
	var certificate struct{ Spec json.RawMessage }
	require.NoError(t, yaml.Unmarshal([]byte(documents[at]), &certificate))
	require.NoError(t, yaml.UnmarshalStrict(certificate.Spec, &spec), "the tests would ignore a field")
	return spec, strings.Join(slices.Delete(documents, at, at+1), separator)
}

// issue stands in for cert-manager. The certificate has exactly the requested subject, names and usages.
func (s certificateSpec) issue(t testing.TB, ca *certtest.CA) (cert, key string) {
	t.Helper()
	return ca.Issue(slices.Concat(s.DNSNames, s.IPAddresses), func(c *x509.Certificate) {
		c.Subject = pkix.Name{CommonName: s.CommonName}
		c.KeyUsage = 0
		c.ExtKeyUsage = nil
		for _, usage := range s.Usages {
			switch usage {
			case "digital signature":
				c.KeyUsage |= x509.KeyUsageDigitalSignature
			case "key encipherment":
				c.KeyUsage |= x509.KeyUsageKeyEncipherment
			case "server auth":
				c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
			case "client auth":
				c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
			default:
				require.FailNow(t, "unknown usage", usage)
			}
		}
	})
}

// keyPair issues the certificate for a client in the test's own process.
func (s certificateSpec) keyPair(t testing.TB, ca *certtest.CA) tls.Certificate {
	t.Helper()
	cert, key := s.issue(t, ca)
	pair, err := tls.X509KeyPair([]byte(cert), []byte(key))
	require.NoError(t, err)
	return pair
}

// createSecret issues the certificate, and stores it under cert-manager's keys.
func (s certificateSpec) createSecret(t testing.TB, ns string, ca *certtest.CA) {
	t.Helper()
	cert, key := s.issue(t, ca)
	must(t, "kubectl -n %s create secret generic %s --from-literal={ca.crt='%s',tls.crt='%s',tls.key='%s'}",
		ns, s.SecretName, ca.PEM(), cert, key)
}

// sharedCertificateValues makes the chart use the Secret of createSharedCertificate.
const sharedCertificateValues = "--set tls.enabled=true,tls.existingSecret=etcd-tls"

// createSharedCertificate stores one certificate for all nine possible pods, and returns a client's TLS settings.
func createSharedCertificate(t testing.TB, ns string) *tls.Config {
	t.Helper()
	spec := certificateSpec{SecretName: "etcd-tls", CommonName: "etcd", Usages: []string{"digital signature", "server auth", "client auth"}}
	for i := range 9 {
		spec.DNSNames = append(spec.DNSNames, fmt.Sprintf("etcd-%d.etcd.%s.svc.cluster.local", i, ns))
	}
	spec.DNSNames = append(spec.DNSNames, "etcd-client."+ns+".svc", "etcd-client."+ns+".svc.cluster.local", "localhost")
	ca := certtest.NewCA(t, "etcd CA")
	spec.createSecret(t, ns, ca)
	config := ca.ClientConfig()
	config.Certificates = []tls.Certificate{spec.keyPair(t, ca)}
	return config
}

// TestChartCertificates runs the chart with authentication and its own Certificate, which has no common name.
// A client with the manual's Certificate writes through a node port, also after a member is replaced.
// That Certificate does not open the peer port.
func TestChartCertificates(t *testing.T) {
	inParallel(t, 3)
	const ns = "chart-certificates"
	namespace(t, ns)
	ca := certtest.NewCA(t, "etcd CA")
	rendered := helm(t, ns, "template etcd deploy/helm --kube-version 1.34.0 --set tls.enabled=true,tls.issuerRef.name=etcd")
	member, _ := splitCertificate(t, rendered)
	member.IPAddresses = append(member.IPAddresses, nodeAddress) // The manual asks for the outside name.
	member.createSecret(t, ns, ca)
	helm(t, ns, "install etcd deploy/helm --set service.type=NodePort,tls.enabled=true,tls.existingSecret="+member.SecretName+
		" "+healQuickly+" "+withAuth(t, ns))
	allReady(t, ns, 3, 5*time.Minute)

	app, _ := splitCertificate(t, read(t, operationsPage).snippet(t, "client-certificate"))
	const asRoot = "--user=root --password='" + rootPassword + "' "
	etcdctl(t, ns, "etcd-0", asRoot+"user add --no-password "+app.CommonName)
	etcdctl(t, ns, "etcd-0", asRoot+"user grant-role "+app.CommonName+" root")
	port := must(t, "kubectl -n %s get service etcd-client -o jsonpath='{..nodePort}'", ns)
	config := clientConfig([]string{"https://" + net.JoinHostPort(nodeAddress, port)})
	config.TLS = ca.ClientConfig()
	config.TLS.Certificates = []tls.Certificate{app.keyPair(t, ca)}
	c := connectWith(t, ns, config)
	c.fill(t, 10)

	before := c.voters(t, 3, "", memberList{})
	loseVolume(t, ns, "etcd-1")
	c.voters(t, 3, "etcd-1", before)
	c.fill(t, 10)
	c.verify(t)
	wantOnlyMembersOnPeerPort(t, ns, ca)
}

// wantOnlyMembersOnPeerPort checks that each pod's peer port rejects the manual's client certificate, and accepts the
// same certificate with a member's name.
func wantOnlyMembersOnPeerPort(t *testing.T, ns string, ca *certtest.CA) {
	t.Helper()
	app, _ := splitCertificate(t, read(t, operationsPage).snippet(t, "client-certificate"))
	for name, p := range allReady(t, ns, 3, 3*time.Minute) {
		host := name + ".etcd." + ns + ".svc.cluster.local"
		listMembers := func(spec certificateSpec) error {
			config := ca.ClientConfig()
			config.ServerName = host
			config.Certificates = []tls.Certificate{spec.keyPair(t, ca)}
			client := http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+net.JoinHostPort(p.Status.PodIP, "2380")+"/members", nil)
			require.NoError(t, err)
			return answer(&client, req, nil)
		}
		named := app
		named.IPAddresses = []string{podGateway}
		named.DNSNames = []string{"etcd-0.etcd." + ns + ".svc.cluster.local"}
		require.NoError(t, listMembers(named), name)
		assert.Error(t, listMembers(app), name)
		named.DNSNames = []string{"app." + ns + ".svc.cluster.local"}
		assert.Error(t, listMembers(named), name)
	}
}
