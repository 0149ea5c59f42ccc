//go:build kubernetes

package kubernetes

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

const (
	writeInterval = 200 * time.Millisecond
	writeTimeout  = time.Second
)

// writer writes a key at each of its addresses five times a second. Every write opens a new connection, because a kept
// one would measure gRPC's backoff.
type writer struct {
	tls *tls.Config // nil for a cluster without TLS

	mu     sync.Mutex
	keys   []string    // the keys that etcd has acknowledged
	acksAt []time.Time // in ascending order
}

// run writes until ctx ends.
func (w *writer) run(ctx context.Context, addresses func(context.Context) []string) {
	var writes sync.WaitGroup
	defer writes.Wait()
	for sleep.For(ctx, writeInterval) == nil {
		for _, address := range addresses(ctx) {
			writes.Go(func() { w.write(ctx, address) })
		}
	}
}

func (w *writer) write(ctx context.Context, address string) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	etcd, err := clientv3.New(w.config(address))
	if err != nil {
		return
	}
	defer etcd.Close()
	key := "written/" + rand.Text()
	if _, err := etcd.Put(ctx, key, key); err == nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.keys = append(w.keys, key)
		w.acksAt = append(w.acksAt, time.Now())
	}
}

// config connects to an IP address without DNS, which would cache the absence of a Service.
func (w *writer) config(address string) clientv3.Config {
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(address, "2379"))
	}
	return clientv3.Config{
		Endpoints: []string{"localhost:2379"}, TLS: w.tls, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)},
	}
}

// longestStall waits for one more write. It returns the length and the end of the longest time without a write since began.
func (w *writer) longestStall(t testing.TB, began time.Time) (length time.Duration, end time.Time) {
	t.Helper()
	now := time.Now()
	var acks []time.Time
	eventually(t, 2*time.Minute, "a write has succeeded", func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		acks = slices.Clone(w.acksAt)
		if !slices.ContainsFunc(acks, now.Before) {
			return context.DeadlineExceeded
		}
		return nil
	})
	previous := began
	for _, at := range slices.DeleteFunc(acks, began.After) {
		if at.Sub(previous) > length {
			length, end = at.Sub(previous), at
		}
		previous = at
	}
	return length, end
}

// serviceAddresses returns the cluster IP of the Service etcd-client, once that exists.
func (a *api) serviceAddresses(ctx context.Context, ns string) []string {
	var found struct{ Spec struct{ ClusterIPs []string } }
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.url+"/api/v1/namespaces/"+ns+"/services/etcd-client", nil)
	if err != nil || answer(&a.kube, req, &found) != nil {
		return nil
	}
	return found.Spec.ClusterIPs
}

// podAddresses returns the addresses of the members' pods, whether they are ready or not.
func (a *api) podAddresses(ctx context.Context, ns string) (addresses []string) {
	all, _ := a.pods(ctx, ns) // The next call may succeed.
	for _, p := range all {
		if p.Status.PodIP != "" {
			addresses = append(addresses, p.Status.PodIP)
		}
	}
	return addresses
}
