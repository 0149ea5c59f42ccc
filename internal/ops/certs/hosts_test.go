package certs

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Every host that is accepted can be signed, and the certificate lists it in the same form.
func FuzzParseHosts(f *testing.F) {
	seeds := []string{"A.example.org.", "*.etcd.default.svc", "192.0.2.1", "2001:DB8::1", "::ffff:192.0.2.1", "[::1]", "a:1", "", "ü"}
	for _, seed := range seeds {
		f.Add(seed)
	}
	ca, _, err := newCA()
	require.NoError(f, err)
	f.Fuzz(func(t *testing.T, arg string) {
		hosts, err := parseHosts([]string{arg})
		if err != nil {
			return
		}
		pair, err := ca.sign(memberTemplate(nil /* old */, hosts))
		require.NoError(t, err)
		assert.Contains(t, hostsOf(pair.cert), hosts[0])
	})
}
