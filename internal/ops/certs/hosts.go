package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

const maxHostLength = 253

// parseHosts returns the DNS names and IP addresses in the form in which a certificate lists them.
func parseHosts(args []string) ([]string, error) {
	const label = `[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?`
	name := regexp.MustCompile(`^(\*\.)?(` + label + `\.)*` + label + `$`)
	mistypedAddress := regexp.MustCompile(`(^|\.)\d+$`)
	var hosts []string
	for _, arg := range args {
		host := strings.ToLower(strings.TrimSuffix(arg, "."))
		switch ip := net.ParseIP(host); {
		case ip != nil:
			host = ip.String()
		case len(host) > maxHostLength || !name.MatchString(host) || mistypedAddress.MatchString(host):
			return nil, exit.UsageWithHints(fmt.Sprintf("%.80q is not a host name or an IP address", arg),
				"pass each host as a separate argument, without a scheme, a port or brackets")
		}
		hosts = append(hosts, host)
	}
	return hosts, nil
}

// memberTemplate describes a certificate with the names of old, which may be nil, and with the hosts.
func memberTemplate(old *x509.Certificate, hosts []string) *x509.Certificate {
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: memberCommonName},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if old != nil {
		template.DNSNames, template.IPAddresses = old.DNSNames, old.IPAddresses
		template.URIs, template.EmailAddresses = old.URIs, old.EmailAddresses
		if old.Subject.CommonName != "" {
			template.Subject.CommonName = old.Subject.CommonName
		}
	}
	for _, host := range slices.Concat([]string{"localhost", "127.0.0.1"}, hosts) {
		switch ip := net.ParseIP(host); {
		case slices.Contains(hostsOf(template), host):
		case ip != nil:
			template.IPAddresses = append(template.IPAddresses, ip)
		default:
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return template
}

// hostsOf returns a certificate's DNS names and IP addresses.
func hostsOf(cert *x509.Certificate) []string {
	hosts := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}
