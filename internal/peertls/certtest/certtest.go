// Package certtest issues peer certificates and revocation lists for tests. Each Authority writes
// its files to a temporary directory of the test.
package certtest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/peertls"
)

// Authority signs certificates for tests.
type Authority struct {
	t    *testing.T
	Dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	Path string
}

// NewAuthority creates a CA in a temporary directory.
func NewAuthority(t *testing.T, name string) *Authority {
	t.Helper()
	a := &Authority{t: t, Dir: t.TempDir()}
	var err error
	if a.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &a.key.PublicKey, a.key)
	if err != nil {
		t.Fatal(err)
	}
	if a.cert, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	a.Path = a.write("ca.pem", "CERTIFICATE", der)
	return a
}

func (a *Authority) write(name, kind string, der []byte) string {
	a.t.Helper()
	return a.writeRaw(name, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func (a *Authority) writeRaw(name string, data []byte) string {
	a.t.Helper()
	path := filepath.Join(a.Dir, name)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		a.t.Fatal(err)
	}
	return path
}

// Leaf describes a certificate. It is valid from Before to After, both relative to now.
type Leaf struct {
	Names         []string
	IPs           []net.IP
	Before, After time.Duration
	Usage         []x509.ExtKeyUsage
}

// BothUsages returns the extended key usages that etcd needs in a peer certificate.
func BothUsages() []x509.ExtKeyUsage {
	return []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
}

// Loopback describes a valid peer certificate for 127.0.0.1.
func Loopback() Leaf {
	return Leaf{IPs: []net.IP{net.IPv4(127, 0, 0, 1)}, Before: -time.Hour, After: time.Hour, Usage: BothUsages()}
}

// Issue writes a certificate with serial number 2, and returns a configuration that uses it.
func (a *Authority) Issue(name string, l Leaf) peertls.Config {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(l.Before), NotAfter: time.Now().Add(l.After),
		DNSNames: l.Names, IPAddresses: l.IPs, ExtKeyUsage: l.Usage, KeyUsage: x509.KeyUsageDigitalSignature,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, &key.PublicKey, a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	return peertls.Config{
		CertFile: a.write(name+".pem", "CERTIFICATE", der), KeyFile: a.write(name+"-key.pem", "PRIVATE KEY", pkcs8),
		CAFile: a.Path, ClientCertAuth: true,
	}
}

// Revoke writes a revocation list.
func (a *Authority) Revoke(name string, asPEM bool, serials ...int64) string {
	a.t.Helper()
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now().Add(-time.Hour), NextUpdate: time.Now().Add(time.Hour)}
	for _, n := range serials {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{
			SerialNumber: big.NewInt(n), RevocationTime: time.Now(),
		})
	}
	issuer := *a.cert
	issuer.KeyUsage |= x509.KeyUsageCRLSign
	der, err := x509.CreateRevocationList(rand.Reader, list, &issuer, a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	if asPEM {
		return a.write(name, "X509 CRL", der)
	}
	return a.writeRaw(name, der)
}
