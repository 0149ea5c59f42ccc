//go:build e2e

package e2e

import (
	"strings"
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
	reissue := pagetest.Read(t, "../docs/upgrading.md").Block("reissue")

	for name, create := range map[string]string{"hosts": install.Block("certificates"), "chart": chartSecrets(t)} {
		t.Run(name, func(t *testing.T) {
			l := lab.New(t)
			l.Require("openssl", "age-keygen")
			desk := l.Host("desk")
			run := func(commands string) string {
				result := withSecrets(desk, commands)
				require.Zero(t, result.Status, "%s\n%s", commands, output(result))
				return result.Stdout
			}

			desk.MustRun("sh", "-ec", create)
			for _, block := range []string{
				clients.Block("patroni-certificate"), clients.Block("apiserver-certificate"), renew, install.Block("address-certificate"),
			} {
				run(block)
				run(verify)
			}

			// The upgrade step repairs a CA without keyUsage.
			desk.Wipe(secretsFolder)
			desk.MustRun("sh", "-ec", strings.ReplaceAll(create, "-addext keyUsage=critical,keyCertSign,cRLSign", ""))
			run(clients.Block("patroni-certificate"))
			require.Contains(t, withSecrets(desk, verify).Stderr, "key usage")
			const identity = "openssl x509 -in ca.crt -noout -subject -serial -dates -pubkey"
			before := run(identity)
			run("cp ca.crt members-ca.pem")

			wrongKey := strings.ReplaceAll(reissue, "ca.key", "tls.key")
			require.Contains(t, withSecrets(desk, wrongKey).Stdout, "FAILED")
			for range 2 {
				require.Contains(t, run(reissue), "tls.crt: OK")
				require.Equal(t, before, run(identity))
				run(verify)
			}
			run(renew)
			run("openssl verify -CAfile members-ca.pem tls.crt patroni.crt")
		})
	}
}
