//go:build kubernetes

package kubernetes

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

const (
	writeInterval = 200 * time.Millisecond
	writeTimeout  = time.Second
)

// writer writes five times a second, without waiting for earlier writes, and records when etcd acknowledges each.
type writer struct {
	tls *tls.Config // nil for a cluster without TLS

	mu     sync.Mutex
	keys   []string    // the keys that etcd has acknowledged
	acksAt []time.Time // in ascending order
}

// run writes at each address until ctx ends. Every write opens a new connection, so that the result shows when the
// cluster serves, without gRPC's backoff.
func (w *writer) run(ctx context.Context, addresses func(context.Context) []string) {
	var writes sync.WaitGroup
	defer writes.Wait()
	for sleep.For(ctx, writeInterval) == nil {
		for _, address := range addresses(ctx) {
			writes.Go(func() { w.connectAndWrite(ctx, address) })
		}
	}
}

func (w *writer) connectAndWrite(ctx context.Context, address string) {
	etcd, err := clientv3.New(w.config(address))
	if err != nil {
		return
	}
	defer etcd.Close()
	w.write(ctx, etcd)
}

// startApplication starts a writer that keeps its connections, with gRPC's default timeouts and backoff, as an
// application does. It returns once the writer is connected to every endpoint.
func startApplication(t testing.TB, config *tls.Config, endpoints []string) (w *writer, stop func()) {
	t.Helper()
	dialer := net.Dialer{Resolver: clusterResolver()}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", address)
	}
	etcd, err := clientv3.New(clientv3.Config{
		Endpoints: endpoints, TLS: config, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)},
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = etcd.Close() })
	answered := map[uint64]bool{}
	eventually(t, 2*time.Minute, "the application is connected", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), writeTimeout)
		defer cancel()
		response, err := etcd.Get(ctx, "connected")
		if err != nil {
			return err
		}
		answered[response.Header.MemberId] = true
		if len(answered) < len(endpoints) {
			return fmt.Errorf("%d of %d endpoints have answered", len(answered), len(endpoints))
		}
		return nil
	})

	w = new(writer)
	ctx, cancel := context.WithCancel(t.Context())
	var writes sync.WaitGroup
	writes.Go(func() {
		for sleep.For(ctx, writeInterval) == nil {
			writes.Go(func() { w.write(ctx, etcd) })
		}
	})
	return w, func() { cancel(); writes.Wait(); _ = etcd.Close() }
}

// podEndpoints returns the client endpoints of three pods, by name.
func podEndpoints(ns string) (endpoints []string) {
	for i := range 3 {
		endpoints = append(endpoints, fmt.Sprintf("etcd-%d.etcd.%s.svc.cluster.local:2379", i, ns))
	}
	return endpoints
}

func (w *writer) write(ctx context.Context, etcd *clientv3.Client) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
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
