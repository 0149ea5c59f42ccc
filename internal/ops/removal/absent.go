package removal

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/dial"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

// refreshTime is how long a DNS cache gets to replace an expired answer.
const refreshTime = time.Second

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
	ctx, cancel := context.WithTimeout(ctx, dial.LookupTime)
	defer cancel()
	denied := make(chan bool, len(names))
	for _, name := range names {
		go func() { denied <- isDenied(ctx, resolver, name) }()
	}
	for range names {
		if !<-denied {
			return false
		}
	}
	return true
}

func isDenied(ctx context.Context, resolver *net.Resolver, name string) bool {
	if name == "" || hosturl.IsIP(name) {
		return false
	}
	_, err := resolver.LookupNetIP(ctx, "ip", strings.TrimSuffix(name, ".")+".")
	failure, ok := errors.AsType[*net.DNSError](err)
	return ok && failure.IsNotFound
}
