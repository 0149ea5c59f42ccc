package peertls

import (
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"time"
)

// requirements is what one side of a connection requires of the other's certificate.
type requirements struct {
	roots   *x509.CertPool
	host    string // the host that was dialed; "" for a client
	usage   x509.ExtKeyUsage
	allowed func([][]byte, [][]*x509.Certificate) error // etcd's check of allowed names, or nil
}

// verify is what etcd would report, as a message: nothing if etcd accepts it.
func (c *Checker) verify(chain []*x509.Certificate, s requirements, now time.Time) Findings {
	if len(chain) == 0 {
		return Findings{{Message: "no certificate was presented"}}
	}
	chains, err := chain[0].Verify(x509.VerifyOptions{
		Roots: s.roots, Intermediates: intermediates(chain), DNSName: s.host, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{s.usage},
	})
	if err != nil {
		if findings := checkChain(chain, s.roots, s.host, now, s.usage); len(findings) > 0 {
			return findings
		}
		return Findings{findingf(OtherProblem, "the certificate of %s: %v", chain[0].Subject.String(), err)}
	}
	if s.allowed != nil && s.allowed(nil, chains) != nil {
		if c.tls.AllowedCN != "" {
			return Findings{findingf(OtherProblem, "the certificate of %s has the common name %q, and allowed-cn is %s",
				chain[0].Subject.String(), chain[0].Subject.CommonName, c.tls.AllowedCN)}
		}
		return Findings{findingf(OtherProblem, "the certificate of %s is for %s, and allowed-hostname is %s",
			chain[0].Subject.String(), names(chain[0]), c.tls.AllowedHostname)}
	}
	return nil
}

func intermediates(chain []*x509.Certificate) *x509.CertPool {
	p := x509.NewCertPool()
	for _, c := range chain[1:] {
		p.AddCert(c)
	}
	return p
}

// checkChain reports everything that is wrong with a certificate for one use, whatever the
// configuration allows.
func checkChain(chain []*x509.Certificate, roots *x509.CertPool, host string, now time.Time, usage x509.ExtKeyUsage) Findings {
	leaf := chain[0]
	var findings Findings
	add := func(p Problem, format string, args ...any) { findings = append(findings, findingf(p, format, args...)) }
	if host != "" && leaf.VerifyHostname(host) != nil {
		add(WrongName, "the certificate of %s does not cover %s: it is for %s", leaf.Subject.String(), host, names(leaf))
	}
	if now.After(leaf.NotAfter) {
		add(Expired, "the certificate of %s expired at %s", leaf.Subject.String(), leaf.NotAfter.UTC().Format(time.RFC3339))
	}
	if now.Before(leaf.NotBefore) {
		add(OtherProblem, "the certificate of %s is valid only from %s on: check this node's clock",
			leaf.Subject.String(), leaf.NotBefore.UTC().Format(time.RFC3339))
	}
	if !usable(leaf, usage) {
		add(OtherProblem, "the certificate of %s lacks the extended key usage %s, "+
			"which etcd needs of a peer certificate (both server and client authentication)",
			leaf.Subject.String(), usageName(usage))
	}
	// At a time when the leaf is valid: its dates were checked above.
	at := now
	if now.After(leaf.NotAfter) || now.Before(leaf.NotBefore) {
		at = leaf.NotBefore.Add(leaf.NotAfter.Sub(leaf.NotBefore) / 2)
	}
	_, err := leaf.Verify(x509.VerifyOptions{
		Roots: roots, Intermediates: intermediates(chain), CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	invalid, _ := errors.AsType[x509.CertificateInvalidError](err)
	switch _, unknown := errors.AsType[x509.UnknownAuthorityError](err); {
	case unknown:
		add(UnknownAuthority, "the certificate of %s is signed by %s, which the peer trusted CA does not know",
			leaf.Subject.String(), leaf.Issuer.String())
	case invalid.Reason == x509.Expired && !at.Equal(now): // a CA's dates say nothing at a time that is not now
	case err != nil:
		add(OtherProblem, "the certificate of %s: %v", leaf.Subject.String(), err)
	}
	return findings
}

func usable(c *x509.Certificate, usage x509.ExtKeyUsage) bool {
	unrestricted := len(c.ExtKeyUsage) == 0 && len(c.UnknownExtKeyUsage) == 0
	return unrestricted || slices.Contains(c.ExtKeyUsage, usage) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}

func usageName(u x509.ExtKeyUsage) string {
	if u == x509.ExtKeyUsageClientAuth {
		return "clientAuth"
	}
	return "serverAuth"
}

func names(c *x509.Certificate) string {
	out := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		out = append(out, ip.String())
	}
	if len(out) == 0 {
		return "no name (it has no SAN; the common name does not count)"
	}
	return strings.Join(out, ", ")
}
