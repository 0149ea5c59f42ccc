package peertls

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
	"github.com/etcdinit/etcdinit/internal/base/shell"
	"github.com/etcdinit/etcdinit/internal/base/smallfile"
)

// IsPEMCRL reports that a revocation list is in PEM: etcd before 3.6 reads it, and a
// newer one refuses every certificate.
func IsPEMCRL(path string) bool {
	data, err := smallfile.Read(path)
	block, _ := pem.Decode(data)
	return err == nil && block != nil && block.Type == "X509 CRL"
}

// revoked reports which certificate of a chain is on a revocation list. As in etcd, a list that
// cannot be read refuses every certificate: from 3.6 on, that includes a list in PEM.
func revoked(path string, chain []*x509.Certificate, etcdMinor int) string {
	data, err := smallfile.Read(path)
	if errors.Is(err, smallfile.ErrTooLarge) {
		return fmt.Sprintf("peer-crl-file cannot be checked: %v", err)
	}
	if err != nil {
		return fmt.Sprintf("peer-crl-file cannot be read, so etcd refuses every certificate: %v", err)
	}
	if block, _ := pem.Decode(data); block != nil && block.Type == "X509 CRL" {
		if etcdversion.OfMinor(etcdMinor).RefusesPEMCRL() {
			return fmt.Sprintf("peer-crl-file %s is in PEM, and etcd 3.%d reads DER only, so it refuses every certificate "+
				"(openssl crl -in %s -outform DER -out …)",
				path, etcdMinor, shell.Word(path))
		}
		data = block.Bytes
	}
	crl, err := x509.ParseRevocationList(data)
	if err != nil {
		return fmt.Sprintf("peer-crl-file %s is not a revocation list, so etcd refuses every certificate: %v", path, err)
	}
	for _, c := range chain {
		sameSerial := func(r x509.RevocationListEntry) bool { return r.SerialNumber.Cmp(c.SerialNumber) == 0 }
		if slices.ContainsFunc(crl.RevokedCertificateEntries, sameSerial) {
			return fmt.Sprintf("the certificate of %s is revoked: peer-crl-file %s names its serial number %x",
				c.Subject.String(), path, c.SerialNumber)
		}
	}
	return ""
}
