package peertls

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"time"
)

// CheckOwnCert reports what is wrong with this member's own peer certificates, before a peer or
// etcd finds out. host is the name that the others dial.
func CheckOwnCert(t Config, host string, now time.Time) []string {
	if t.CertFile == "" {
		return nil
	}
	m, err := t.Load()
	if err != nil {
		return []string{err.Error()}
	}
	asServer := requirements{m.dial.RootCAs, host, x509.ExtKeyUsageServerAuth, m.dial.VerifyPeerCertificate}
	findings := m.checkPair(m.server, asServer, now, t.CertFile)
	if !m.requireClientCert {
		return findings // no peer asks this member for a certificate when it calls
	}
	asClient := requirements{m.roots, "", x509.ExtKeyUsageClientAuth, m.listen.VerifyPeerCertificate}
	for _, f := range m.checkPair(m.client, asClient, now, cmp.Or(t.ClientCertFile, t.CertFile)) {
		if !slices.Contains(findings, f) {
			findings = append(findings, f)
		}
	}
	return findings
}

func (c *Checker) checkPair(cert *tls.Certificate, s requirements, now time.Time, path string) []string {
	var chain []*x509.Certificate
	for _, der := range cert.Certificate {
		parsed, err := x509.ParseCertificate(der)
		if err != nil {
			return []string{path + ": " + err.Error()}
		}
		chain = append(chain, parsed)
	}
	findings := c.verify(chain, s, now).Messages()
	if s.usage == x509.ExtKeyUsageClientAuth && c.tls.CRLFile != "" {
		if f := revoked(c.tls.CRLFile, chain, c.tls.EtcdMinor); f != "" {
			findings = append(findings, f)
		}
	}
	for i := range findings {
		findings[i] = path + ": " + findings[i]
	}
	return findings
}
