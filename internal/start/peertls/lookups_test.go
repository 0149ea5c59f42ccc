package peertls

import (
	"context"
	"crypto/x509"
	"net"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/base/dial"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

// numberedHosts resolves the name N to 192.0.2.N after a delay. It has no PTR records.
type numberedHosts struct {
	delay      time.Duration
	isLikelyAt func(host, ip string) bool
	mu         sync.Mutex
	asked      []string
}

func (*numberedHosts) LookupAddr(context.Context, string) ([]string, error) { return nil, nil }

func (n *numberedHosts) LookupHost(ctx context.Context, host string) ([]string, error) {
	n.mu.Lock()
	n.asked = append(n.asked, host)
	n.mu.Unlock()
	if err := sleep.For(ctx, n.delay); err != nil {
		return nil, &net.DNSError{Name: host, Err: err.Error(), IsTimeout: true}
	}
	return []string{"192.0.2." + host}, nil
}

// check checks a caller whose certificate has the names 1 to 9.
func (n *numberedHosts) check(t *testing.T, from string, limit time.Duration) (finding string, expired error) {
	t.Helper()
	leaf := &x509.Certificate{}
	for i := range 9 {
		leaf.DNSNames = append(leaf.DNSNames, strconv.Itoa(i+1))
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		checker := newSourceChecker(n)
		checker.isLikelyAt = n.isLikelyAt
		finding, expired = checker.check(ctx, leaf, from+":4711")
	})
	return finding, expired
}

func TestSpareNamesAreNotLookedUp(t *testing.T) {
	hosts := &numberedHosts{delay: 100 * time.Millisecond}
	finding, err := hosts.check(t, "192.0.2.3", time.Minute)
	require.NoError(t, err)
	assert.Empty(t, finding)
	assert.Equal(t, []string{"1", "2", "3"}, hosts.asked)
}

func TestDiscoveredNameIsLookedUpFirst(t *testing.T) {
	for from, want := range map[string][]string{"192.0.2.8": {"8"}, "192.0.2.2": {"8", "1", "2"}} {
		hosts := &numberedHosts{delay: 100 * time.Millisecond, isLikelyAt: func(host, _ string) bool { return host == "8" }}
		finding, err := hosts.check(t, from, time.Minute)
		require.NoError(t, err)
		assert.Empty(t, finding)
		assert.Equal(t, want, hosts.asked)
	}
}

func TestLoadedCheckerLooksUpDiscoveredNameFirst(t *testing.T) {
	checker, err := Config{IsLikelyAt: func(host, _ string) bool { return host == "2" }}.Load()
	require.NoError(t, err)
	hosts := &numberedHosts{delay: 100 * time.Millisecond}
	checker.sourceChecker.resolver = hosts

	synctest.Test(t, func(t *testing.T) {
		_, err = checker.sourceChecker.check(t.Context(), &x509.Certificate{DNSNames: []string{"1", "2"}}, "192.0.2.2:4711")
	})

	require.NoError(t, err)
	assert.Equal(t, []string{"2"}, hosts.asked)
}

func TestManySlowNamesFitIntoOneRequest(t *testing.T) {
	hosts := &numberedHosts{delay: 400 * time.Millisecond}
	finding, err := hosts.check(t, "192.0.2.9", 2*inTurnTime)
	require.NoError(t, err)
	assert.Empty(t, finding)
}

func TestUnfinishedCheckNamesTheMissingAddress(t *testing.T) {
	for _, limit := range []time.Duration{0, 100 * time.Millisecond, time.Minute} {
		t.Run(limit.String(), func(t *testing.T) {
			hosts := &numberedHosts{delay: time.Hour}
			finding, err := hosts.check(t, "192.0.2.99", limit)
			require.ErrorContains(t, err, "lacks the source address 192.0.2.99")
			assert.True(t, dial.LookupExpired(err))
			assert.Empty(t, finding)
		})
	}
}
