// Package hosturl parses and formats the URLs that etcd members listen on and advertise. They must have
// exactly the form scheme://host:port.
package hosturl

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// URL is one advertised URL in its canonical parts.
type URL struct {
	Scheme string // "http" or "https"
	Host   string // lower-case, without trailing dot; an IP address without brackets
	Port   uint16
}

// String returns the URL as text. After Parse, that is its canonical spelling.
func (u URL) String() string {
	return u.Scheme + "://" + strings.Replace(u.Addr(), "%", "%25", 1) // before a zone: RFC 6874
}

// Addr returns host:port, as package net dials it.
func (u URL) Addr() string { return Join(u.Host, u.Port) }

// Join is host:port, with brackets around an IPv6 address.
func Join(host string, port uint16) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// Canonical is the one spelling of a host: lower-case, without a trailing dot; an IP address
// in its shortest form, IPv4 addresses not as IPv6.
func Canonical(host string) string {
	host = lower(strings.TrimSuffix(host, "."))
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Unmap().String()
	}
	return host
}

// lower changes only ASCII letters: DNS knows no others, and changing more could make two
// different names equal.
func lower(s string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, s)
}

// Parse reads scheme://host:port. The error reports what is missing or not allowed.
func Parse(raw string) (URL, error) {
	scheme, rest, ok := strings.Cut(raw, "://")
	if !ok {
		return URL{}, errors.New("no scheme, want http://host:port or https://host:port")
	}
	scheme = lower(scheme)
	if scheme != "http" && scheme != "https" {
		return URL{}, fmt.Errorf("scheme %q, want http or https", scheme)
	}
	if i := strings.IndexAny(rest, "/?#@"); i >= 0 {
		what := map[byte]string{'/': "a path", '?': "a query", '#': "a fragment", '@': "a user"}[rest[i]]
		return URL{}, fmt.Errorf("%s is not allowed, want %s://host:port and nothing else", what, scheme)
	}
	if meant, bare := Unbracketed(rest); bare {
		return URL{}, fmt.Errorf("IPv6 address must be in brackets: %s", meant)
	}
	if meant, found := BracketedIPv4(rest); found {
		return URL{}, fmt.Errorf("an IPv4 address is in brackets; remove the brackets: %s://%s", scheme, meant)
	}
	host, digits, err := net.SplitHostPort(rest)
	if err != nil {
		return URL{}, fmt.Errorf("no port, want %s://host:port", scheme)
	}
	port, err := Port(digits)
	if err != nil {
		return URL{}, err
	}
	if strings.HasPrefix(rest, "[") {
		if ip, err := netip.ParseAddr(host); err != nil || !ip.Is6() {
			return URL{}, fmt.Errorf("%q in brackets is not an IPv6 address", host)
		}
	}
	u := URL{Scheme: scheme, Host: Canonical(host), Port: port}
	if err := CheckHost(u.Host); err != nil {
		return URL{}, err
	}
	return u, nil
}

// Split splits a URL of etcd's configuration. Its host may be a name in any spelling, empty,
// 0.0.0.0, or an IPv6 address with a zone, and its port may be 0.
func Split(raw string) (URL, bool) {
	scheme, rest, ok := strings.Cut(raw, "://")
	if !ok {
		return URL{}, false
	}
	host, digits, err := net.SplitHostPort(rest)
	if err != nil {
		return URL{}, false
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return URL{}, false
	}
	return URL{Scheme: lower(scheme), Host: strings.Replace(host, "%25", "%", 1), Port: uint16(port)}, true
}

// Host is the host of a URL; "" if it has none.
func Host(raw string) string {
	u, _ := Split(raw)
	return u.Host
}

// IsIP reports whether a host is an IP address and not a name.
func IsIP(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}

// Loopback reports whether a host can be reached only from itself: localhost or an address of the
// loopback interface.
func Loopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return Canonical(host) == "localhost" || (err == nil && ip.IsLoopback())
}

// Unbracketed finds an IPv6 address without its brackets in host:port, and returns the correct
// form, with PORT for a missing port.
func Unbracketed(hostPort string) (meant string, found bool) {
	if strings.Count(hostPort, ":") < 2 || strings.ContainsAny(hostPort, "[]@") {
		return "", false
	}
	at := strings.LastIndex(hostPort, ":")
	if ip, err := netip.ParseAddr(hostPort[:at]); err == nil && ip.Is6() && at+1 < len(hostPort) {
		return "[" + ip.String() + "]" + hostPort[at:], true
	}
	return "[" + strings.TrimSuffix(hostPort, ":") + "]:PORT", true
}

// BracketedIPv4 finds an IPv4 address in brackets in host:port, and returns the correct form. Templates
// write that to serve both families.
func BracketedIPv4(hostPort string) (meant string, found bool) {
	inner, opened := strings.CutPrefix(hostPort, "[")
	host, port, closed := strings.Cut(inner, "]")
	if ip, err := netip.ParseAddr(host); !opened || !closed || err != nil || !ip.Is4() {
		return "", false
	}
	return host + port, true
}

// Shown formats a URL for a message, without its password and its parameters, which may be
// secret.
func Shown(u url.URL) string {
	u.RawQuery = ""
	u.ForceQuery = false
	u.Fragment = ""
	return u.Redacted()
}

// Cause removes the URL from an error of net/url or net/http. The URL may contain secrets, and
// the caller's message already names it.
func Cause(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// Port reads a port number from 1 to 65535.
func Port(digits string) (uint16, error) {
	n, err := strconv.ParseUint(digits, 10, 16)
	if err != nil || n == 0 || digits != strconv.FormatUint(n, 10) {
		return 0, fmt.Errorf("port %q is not a number from 1 to 65535", digits)
	}
	return uint16(n), nil
}

// Address reads an IP address with or without a port; port is the default. An IPv6
// address with a port needs brackets.
func Address(s string, port uint16) (netip.AddrPort, error) {
	if at, err := netip.ParseAddrPort(s); err == nil && at.Port() != 0 {
		return at, nil
	}
	addr, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(s, "["), "]"))
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("%q is not an IP address, nor IP:port (IPv6: [IP]:port; port 0 is not allowed)", s)
	}
	return netip.AddrPortFrom(addr, port), nil
}

// CheckHost checks that a canonical host is allowed in a URL: an IP address or a host name
// with valid labels.
func CheckHost(host string) error {
	if ip, err := netip.ParseAddr(host); err == nil {
		if ip.Zone() != "" {
			return fmt.Errorf("host %q has a zone, which has no meaning on other hosts", host)
		}
		return nil
	}
	if host == "" {
		return errors.New("the host is empty")
	}
	if len(host) > 253 {
		return fmt.Errorf("host name of %d characters, at most 253 are allowed", len(host))
	}
	for label := range strings.SplitSeq(host, ".") {
		if label == "" || len(label) > 63 {
			return fmt.Errorf("host %q has a label of %d characters, want 1 to 63", host, len(label))
		}
		for _, r := range []byte(label) {
			alnum := ('0' <= r && r <= '9') || ('a' <= r && r <= 'z')
			if !alnum && r != '-' && r != '_' {
				return fmt.Errorf("host %q has the character %q, a host name may have letters, digits and '-'", host, r)
			}
		}
	}
	return nil
}

// OnlyLoopback reports whether there are URLs, and only this host can reach them.
func OnlyLoopback(urls []string) bool {
	return len(urls) > 0 && !slices.ContainsFunc(urls, func(u string) bool { return !Loopback(Host(u)) })
}
