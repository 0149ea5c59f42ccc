package removal

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

const (
	// lookupTime limits one round of lookups.
	lookupTime = 10 * time.Second
	// refreshTime is how long a DNS cache gets to replace an expired answer.
	refreshTime = time.Second
)

// NoCluster reports whether DNS denies both the name of a cluster's service and the hosts of all its
// endpoints. A failed lookup proves nothing. The names count as fully qualified.
// It asks twice, because some caches serve an expired answer and only then refresh it.
func NoCluster(ctx context.Context, resolver *net.Resolver, service string, endpoints []string) bool {
	names := []string{service}
	for _, endpoint := range endpoints {
		names = append(names, hosturl.Host(endpoint))
	}
	if !allDenied(ctx, resolver, names) {
		return false
	}
	if err := sleep.For(ctx, refreshTime); err != nil {
		return false
	}
	return allDenied(ctx, resolver, names)
}

// allDenied reports whether DNS answers that none of the names exists.
func allDenied(ctx context.Context, resolver *net.Resolver, names []string) bool {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	for _, name := range names {
		if name == "" || hosturl.IsIP(name) {
			return false
		}
		_, err := resolver.LookupNetIP(ctx, "ip", strings.TrimSuffix(name, ".")+".")
		if failure, ok := errors.AsType[*net.DNSError](err); !ok || !failure.IsNotFound {
			return false
		}
	}
	return true
}
