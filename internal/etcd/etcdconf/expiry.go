package etcdconf

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/smallfile"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// expiryNotice is how long before its end a certificate gives a warning.
const expiryNotice = 14 * 24 * time.Hour

// Certificate is a certificate file that etcd uses.
type Certificate struct {
	File     string
	NotAfter time.Time
}

// Certificates returns each certificate file of the configuration once. A file that cannot be read
// is left out, because CheckFiles reports it.
//
// A member's file ends with its first certificate. A file of trusted CAs ends with the last CA that
// is valid, because an old CA often stays in the file after a rotation.
func (c *Config) Certificates() []Certificate {
	var all []Certificate
	add := func(file string, end func([]time.Time) time.Time) {
		if file == "" || slices.ContainsFunc(all, func(c Certificate) bool { return c.File == file }) {
			return
		}
		if ends := notAfter(file); len(ends) > 0 {
			all = append(all, Certificate{File: file, NotAfter: end(ends)})
		}
	}
	first := func(ends []time.Time) time.Time { return ends[0] }
	latest := func(ends []time.Time) time.Time { return slices.MaxFunc(ends, time.Time.Compare) }
	for _, side := range []TLS{c.PeerTLS, c.ClientTLS} {
		add(side.CertFile, first)
		add(side.ClientCertFile, first)
		add(side.TrustedCAFile, latest)
	}
	return all
}

// notAfter returns the end of each certificate in a PEM file.
func notAfter(file string) []time.Time {
	data, err := smallfile.Read(file)
	if err != nil {
		return nil
	}
	var ends []time.Time
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
			ends = append(ends, cert.NotAfter)
		}
	}
	return ends
}

// ExpiryWarning returns a warning if the certificate has expired or expires within 14 days.
func (c Certificate) ExpiryWarning(now time.Time) (exit.Message, bool) {
	verb := "expires"
	if now.After(c.NotAfter) {
		verb = "expired"
	}
	return exit.Message{
		Msg:   fmt.Sprintf("certificate %s %s at %s", c.File, verb, c.NotAfter.UTC().Format(time.RFC3339)),
		Hints: []string{"renew it, because members and clients refuse an expired certificate"},
	}, c.NotAfter.Sub(now) < expiryNotice
}
