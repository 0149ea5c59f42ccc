package peertls

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// fakeDNS answers from two tables.
type fakeDNS struct {
	ptr, hosts map[string][]string
	slow       bool // an address without PTR never gets an answer
	asked      atomic.Int32
}

func (f *fakeDNS) LookupAddr(ctx context.Context, addr string) ([]string, error) {
	f.asked.Add(1)
	if f.slow {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return answered(f.ptr, addr)
}

func (f *fakeDNS) LookupHost(_ context.Context, host string) ([]string, error) {
	return answered(f.hosts, host)
}

func answered(table map[string][]string, name string) ([]string, error) {
	if got, ok := table[name]; ok {
		return got, nil
	}
	return nil, errors.New("no such host")
}

// TestSources compares the address that a request comes from with the client's certificate.
func TestSources(t *testing.T) {
	const from = "192.0.2.11"
	ptr := func(names ...string) *fakeDNS { return &fakeDNS{ptr: map[string][]string{from: names}} }
	host := func(name string, addrs ...string) *fakeDNS {
		return &fakeDNS{hosts: map[string][]string{name: addrs}}
	}
	ip := func(s string) []net.IP { return []net.IP{net.ParseIP(s)} }
	slow := host("a.example.org", from)
	slow.slow = true
	for _, tt := range []struct {
		name  string
		names []string
		ips   []net.IP
		dns   *fakeDNS
		want  []string // none: it passes
	}{
		{"no names at all", nil, nil, &fakeDNS{}, nil},
		{"its address", nil, ip(from), &fakeDNS{}, nil},
		{"another address", nil, ip("192.0.2.99"), ptr("a.example.org."), []string{"192.0.2.99, and the call comes from 192.0.2.11"}},
		{"another address, and a name of its own", []string{"a.example.org"}, ip("192.0.2.99"), host("a.example.org", from), nil},
		{"a name that leads there", []string{"b.example.org", "a.example.org"}, nil, host("a.example.org", "192.0.2.12", from), nil},
		{
			"a name that leads elsewhere",
			[]string{"a.example.org"},
			nil, host("a.example.org", "192.0.2.12"),
			[]string{"a.example.org, and", "a.example.org: 192.0.2.12"},
		},
		{"a name by PTR", []string{"a.example.org"}, nil, ptr("a.example.org."), nil},
		{"PTR of a name in it", []string{"example.org"}, nil, ptr("a.example.org."), []string{"PTR of 192.0.2.11: a.example.org."}},
		{"wildcard by PTR", []string{"*.example.org"}, nil, ptr("a.example.org."), nil},
		{"wildcard by PTR, two labels", []string{"*.example.org"}, nil, ptr("a.b.example.org."), nil},
		{
			"wildcard without PTR",
			[]string{"*.example.org"},
			nil, host("a.example.org", from),
			[]string{"*.example.org, and the call comes from 192.0.2.11", "no such host"},
		},
		{"a name that leads there, and PTR does not answer", []string{"a.example.org"}, nil, slow, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			leaf := &x509.Certificate{Raw: []byte(tt.name), DNSNames: tt.names, IPAddresses: tt.ips}
			var got string
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				var err error
				got, err = newSourceChecker(tt.dns).check(t.Context(), leaf, from+":4711")
				if err != nil || (got == "") != (tt.want == nil) || time.Since(start) > 0 {
					t.Errorf("after %s: %q", time.Since(start), got)
				}
			})
			for _, w := range tt.want {
				if !strings.Contains(got, w) {
					t.Errorf("no %q in %q", w, got)
				}
			}
		})
	}
	t.Run("an answer is kept", func(t *testing.T) {
		t.Parallel()
		dns := ptr("a.example.org.")
		s := newSourceChecker(dns)
		for range 5 {
			if got, err := s.check(t.Context(), &x509.Certificate{DNSNames: []string{"*.example.org"}}, from+":1"); got != "" || err != nil {
				t.Errorf("got %q, %v; want no finding", got, err)
			}
		}
		if n := dns.asked.Load(); n != 1 {
			t.Errorf("asked %d times", n)
		}
	})
}
