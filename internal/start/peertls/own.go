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
func CheckOwnCert(cfg Config, host string, now time.Time) []string {
	if cfg.CertFile == "" {
		return nil
	}
	c, err := cfg.Load()
	if err != nil {
		return []string{err.Error()}
	}
	asServer := requirements{roots: c.dial.RootCAs, host: host, usage: x509.ExtKeyUsageServerAuth, allowed: c.dial.VerifyPeerCertificate}
	findings := c.checkPair(c.server, asServer, now, cfg.CertFile)
	if !c.requireClientCert {
		return findings // no peer asks this member for a certificate when it calls
	}
	asClient := requirements{roots: c.roots, usage: x509.ExtKeyUsageClientAuth, allowed: c.listen.VerifyPeerCertificate}
	for _, f := range c.checkPair(c.client, asClient, now, cmp.Or(cfg.ClientCertFile, cfg.CertFile)) {
		if !slices.Contains(findings, f) {
			findings = append(findings, f)
		}
	}
	return findings
}

func (c *Checker) checkPair(cert *tls.Certificate, required requirements, now time.Time, path string) []string {
	var chain []*x509.Certificate
	for _, der := range cert.Certificate {
		parsed, err := x509.ParseCertificate(der)
		if err != nil {
			return []string{path + ": " + err.Error()}
		}
		chain = append(chain, parsed)
	}
	findings := c.verify(chain, required, now).Messages()
	if required.usage == x509.ExtKeyUsageClientAuth && c.tls.CRLFile != "" {
		if f := revoked(c.tls.CRLFile, chain, c.tls.EtcdMinor); f != "" {
			findings = append(findings, f)
		}
	}
	for i := range findings {
		findings[i] = path + ": " + findings[i]
	}
	return findings
}
