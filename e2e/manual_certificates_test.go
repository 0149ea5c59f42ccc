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
	const verify = "openssl verify -x509_strict -CAfile ca.crt *.crt"
	install := pagetest.Read(t, installPage)
	clients := pagetest.Read(t, clientsPage)
	renew := pagetest.Read(t, operationsPage).Block("renew")

	for name, create := range map[string]string{"hosts": install.Block("certificates"), "chart": chartSecrets(t)} {
		t.Run(name, func(t *testing.T) {
			l := lab.New(t)
			l.Require("openssl", "age-keygen")
			desk := l.Host("desk")
			run := func(commands string) {
				result := withSecrets(desk, commands)
				require.Zero(t, result.Status, "%s\n%s", commands, output(result))
			}

			desk.MustRun("sh", "-ec", create)
			for _, block := range []string{
				clients.Block("patroni-certificate"), clients.Block("apiserver-certificate"), renew, install.Block("address-certificate"),
			} {
				run(block)
				run(verify)
			}
		})
	}
}
