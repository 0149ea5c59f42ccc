// Package certtest issues certificates and revocation lists for tests. A CA returns them as text, and
// an Authority writes them to a temporary directory of the test.
package certtest

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/start/peertls"
)

// T is a test or a test script.
type T interface {
	Fatalf(format string, args ...any)
}

// CA signs certificates for tests.
type CA struct {
	t    T
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewCA creates a CA. With hosts, its own certificate also serves them as a self-signed one.
func NewCA(t T, name string, hosts ...string) *CA {
	return (&CA{t: t}).sign(hosts, func(c *x509.Certificate) {
		c.Subject.CommonName = name
		c.IsCA = true
		c.BasicConstraintsValid = true
		c.KeyUsage |= x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	})
}

// sign returns a new certificate with its key. A CA without a certificate makes a self-signed one.
func (ca *CA) sign(hosts []string, change func(*x509.Certificate)) *CA {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	ca.must(err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "etcd"}, NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: BothUsages(),
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	if change != nil {
		change(template)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, cmp.Or(ca.cert, template), key.Public(), cmp.Or(ca.key, key))
	ca.must(err)
	cert, err := x509.ParseCertificate(der)
	ca.must(err)
	return &CA{t: ca.t, cert: cert, key: key}
}

func (ca *CA) must(err error) {
	if err != nil {
		ca.t.Fatalf("certtest: %v", err)
	}
}

func encode(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// PEM is the CA's own certificate.
func (ca *CA) PEM() string { return encode("CERTIFICATE", ca.cert.Raw) }

// KeyPEM is the CA's private key.
func (ca *CA) KeyPEM() string {
	der, err := x509.MarshalPKCS8PrivateKey(ca.key)
	ca.must(err)
	return encode("PRIVATE KEY", der)
}

// Issue returns a certificate and its key as PEM, for servers and clients at these DNS names and IP
// addresses. change may be nil. It edits the certificate before it is signed.
func (ca *CA) Issue(hosts []string, change func(*x509.Certificate)) (cert, key string) {
	leaf := ca.sign(hosts, change)
	return leaf.PEM(), leaf.KeyPEM()
}

// ClientConfig is for a client that trusts this CA, and has a certificate from it.
func (ca *CA) ClientConfig() *tls.Config {
	leaf := ca.sign([]string{"client"}, nil)
	roots := x509.NewCertPool()
	roots.AddCert(ca.cert)
	pair := tls.Certificate{Certificate: [][]byte{leaf.cert.Raw}, PrivateKey: leaf.key}
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, Certificates: []tls.Certificate{pair}}
}

// Authority is a CA with files.
type Authority struct {
	ca   *CA
	Dir  string
	Path string // of the CA's certificate
}

// NewAuthority creates a CA in a temporary directory.
func NewAuthority(t *testing.T, name string) *Authority {
	t.Helper()
	a := &Authority{ca: NewCA(t, name), Dir: t.TempDir()}
	a.Path = a.write("ca.pem", a.ca.PEM())
	return a
}

func (a *Authority) write(name, content string) string {
	path := filepath.Join(a.Dir, name)
	a.ca.must(os.WriteFile(path, []byte(content), 0o600))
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
	cert, key := a.ca.Issue(l.Names, func(c *x509.Certificate) {
		c.SerialNumber = big.NewInt(2)
		c.Subject.CommonName = name
		c.IPAddresses = l.IPs
		c.ExtKeyUsage = l.Usage
		c.NotBefore = time.Now().Add(l.Before)
		c.NotAfter = time.Now().Add(l.After)
	})
	return peertls.Config{CertFile: a.write(name+".pem", cert), KeyFile: a.write(name+"-key.pem", key), CAFile: a.Path, ClientCertAuth: true}
}

// Revoke writes a revocation list.
func (a *Authority) Revoke(name string, asPEM bool, serials ...int64) string {
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now().Add(-time.Hour), NextUpdate: time.Now().Add(time.Hour)}
	for _, n := range serials {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{
			SerialNumber: big.NewInt(n), RevocationTime: time.Now(),
		})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, a.ca.cert, a.ca.key)
	a.ca.must(err)
	if asPEM {
		return a.write(name, encode("X509 CRL", der))
	}
	return a.write(name, string(der))
}
