package agent

import (
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/testkit/certtest"
)

func TestRestartChecksOwnCertificate(t *testing.T) {
	t.Parallel()
	ca, otherCA := certtest.NewAuthority(t, "ca"), certtest.NewAuthority(t, "other")
	for _, tt := range []struct {
		name, host string
		issuer     *certtest.Authority
		checkOff   bool
		want       string
	}{
		{name: "right", host: "m1.example.org", issuer: ca},
		{name: "copied", host: "m2.example.org", issuer: ca, want: "does not cover m1.example.org"},
		{name: "untrusted", host: "m1.example.org", issuer: otherCA, want: "trusted CA does not know"},
		{name: "unchecked", host: "m2.example.org", issuer: ca, checkOff: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			leaf := certtest.Loopback()
			leaf.Names = []string{tt.host}
			files := tt.issuer.Issue(tt.name, leaf)
			n := nodeWithUsedData(t)
			n.flags = append(n.flags, etcdFlag("listen-peer-urls", "https://"+n.addr(n.ip)),
				etcdFlag("peer-cert-file", files.CertFile), etcdFlag("peer-key-file", files.KeyFile), etcdFlag("peer-trusted-ca-file", ca.Path))
			result := n.start(t, func(c *Config) {
				if tt.checkOff {
					c.RestartCheck = decision.CheckOff
				}
			}).ok()
			warnings := strings.Join(result.Warnings, "\n")
			if strings.Contains(warnings, "own peer certificate") != (tt.want != "") || !strings.Contains(warnings, tt.want) {
				t.Errorf("warnings: %s", warnings)
			}
		})
	}
}
