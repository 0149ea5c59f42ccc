//go:build e2e

package lab

import "github.com/etcdinit/etcdinit/internal/testkit/certtest"

// CA issues the lab's certificates.
type CA = certtest.CA

// NewCA makes a certificate authority.
func (l *Lab) NewCA(name string) *CA { return certtest.NewCA(l.t, name) }

// PKI writes pki/ca.crt, pki/member.crt and pki/member.key to each host. The certificate has
// the host's own name in the zone, the zone itself (etcd requires that with SRV discovery) and
// its addresses. From then on the lab's clients use TLS.
func (l *Lab) PKI(hosts []*Host, zone *Zone) *CA {
	l.t.Helper()
	ca := l.NewCA("lab")
	for _, h := range hosts {
		names := []string{zone.FQDN(h), zone.Origin, "localhost", "127.0.0.1"}
		for _, addr := range h.Addrs() {
			names = append(names, addr.String())
		}
		cert, key := ca.Issue(names, nil)
		h.Write("pki/ca.crt", ca.PEM())
		h.Write("pki/member.crt", cert)
		h.Write("pki/member.key", key)
	}
	l.mu.Lock()
	l.ca = ca
	l.mu.Unlock()
	return ca
}
