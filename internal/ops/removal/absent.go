package removal

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// lookupTime limits the lookups of NoCluster.
const lookupTime = 10 * time.Second

// NoCluster reports whether DNS denies both the name of a cluster's service and the hosts of all its
// endpoints. A failed lookup proves nothing. The names count as fully qualified.
func NoCluster(ctx context.Context, resolver *net.Resolver, service string, endpoints []string) bool {
	ctx, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	names := []string{service}
	for _, endpoint := range endpoints {
		names = append(names, hosturl.Host(endpoint))
	}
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
