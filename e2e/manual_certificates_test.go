//go:build e2e

package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// TestManualCertificatesAreStrict checks the pages' certificates as Python does from 3.13 on.
func TestManualCertificatesAreStrict(t *testing.T) {
	forEveryChange(t)
	t.Parallel()
	clients := pagetest.Read(t, clientsPage)
	operations := pagetest.Read(t, operationsPage)
	l := lab.New(t)
	l.Require("bash", "openssl")
	desk := l.Host("desk")
	for _, commands := range []string{
		pagetest.Read(t, installPage).Block("certificates"), operations.Block("member-names"), operations.Block("issue"),
		clients.Block("patroni-certificate"), span(t, clients, "etcdinit cert client kube-apiserver"),
	} {
		runCert(desk, commands)
	}

	verified := desk.MustRun("sh", "-ec", inSecrets("openssl verify -x509_strict -CAfile ca.crt *.crt"))

	require.Equal(t, "app.crt: OK\nca.crt: OK\nkube-apiserver.crt: OK\npatroni.crt: OK\ntls.crt: OK\n", verified)
}

// runCert runs a page's etcdinit cert commands on a host that does not have the package.
func runCert(h *lab.Host, commands string) {
	h.MustRun("bash", "--norc", "-ec", `etcdinit() { "$0" "$@"; }`+"\n"+commands, etcdinit)
}
