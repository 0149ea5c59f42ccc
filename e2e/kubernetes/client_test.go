//go:build kubernetes

package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
)

// client is an application in the cluster: it reaches etcd by the names in the cluster's DNS, and
// remembers every write that etcd has acknowledged.
type client struct {
	*clientv3.Client
	ns      string
	written []string
}

// connect returns a client, which is root if it has a password.
func connect(t *testing.T, ns, password string, endpoints ...string) *client {
	t.Helper()
	config := clientConfig(endpoints)
	if password != "" {
		config.Username, config.Password = "root", password
	}
	return connectWith(t, ns, config)
}

func connectWith(t testing.TB, ns string, config clientv3.Config) *client {
	t.Helper()
	c := &client{ns: ns}
	eventually(t, 2*time.Minute, "a client has connected", func() (err error) {
		c.Client, err = clientv3.New(config)
		return err
	})
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// clusterResolver asks the cluster's DNS.
func clusterResolver() *net.Resolver {
	return &net.Resolver{
		PreferGo: true,
		Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, network, net.JoinHostPort(nodeAddress, "53"))
		},
	}
}

func clientConfig(endpoints []string) clientv3.Config {
	dialer := net.Dialer{Timeout: 2 * time.Second, Resolver: clusterResolver()}
	return clientv3.Config{
		Endpoints: endpoints, Logger: zap.NewNop(), DialTimeout: 10 * time.Second,
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 5 * time.Second,
		DialOptions: []grpc.DialOption{
			grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
				return dialer.DialContext(ctx, "tcp", address)
			}),
			// gRPC's default pause grows to two minutes, which would count as etcd's stall.
			grpc.WithConnectParams(grpc.ConnectParams{
				Backoff: backoff.Config{BaseDelay: 200 * time.Millisecond, Multiplier: 1.5, MaxDelay: time.Second}, MinConnectTimeout: 5 * time.Second,
			}),
		},
	}
}

// service is the client URL of a Service, or of a pod under a headless Service.
func service(name, ns string) string { return "http://" + name + "." + ns + ".svc.cluster.local:2379" }

// put writes one more key, whose value is its name.
func (c *client) put(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	key := fmt.Sprintf("written/%06d", len(c.written))
	if _, err := c.Put(ctx, key, key); err != nil {
		return err
	}
	c.written = append(c.written, key)
	return nil
}

// fill writes n more keys.
func (c *client) fill(t *testing.T, n int) {
	t.Helper()
	want := len(c.written) + n
	eventually(t, 2*time.Minute, fmt.Sprintf("%d keys are written", n), func() (err error) {
		for err == nil && len(c.written) < want {
			err = c.put(t.Context())
		}
		return err
	})
}

// verify fails unless every acknowledged write can be read.
func (c *client) verify(t testing.TB) {
	t.Helper()
	var got *clientv3.GetResponse
	eventually(t, 2*time.Minute, "the keys are read", func() (err error) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		got, err = c.Get(ctx, "written/", clientv3.WithPrefix())
		return err
	})
	values := map[string]string{}
	for _, kv := range got.Kvs {
		values[string(kv.Key)] = string(kv.Value)
	}
	lost := slices.DeleteFunc(slices.Clone(c.written), func(key string) bool { return values[key] == key })
	if len(lost) != 0 || len(c.written) == 0 {
		t.Fatalf("%d of %d acknowledged writes are lost: %.200s", len(lost), len(c.written), fmt.Sprint(lost))
	}
}

// list returns the members, sorted by name.
func (c *client) list(ctx context.Context) (memberList, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var list memberList
	got, err := c.MemberList(ctx)
	if err != nil {
		return list, err
	}
	list.Header.ClusterID = got.Header.ClusterId
	for _, m := range got.Members {
		list.Members = append(list.Members, member{m.ID, m.Name, m.PeerURLs, m.ClientURLs, m.IsLearner})
	}
	slices.SortFunc(list.Members, func(a, b member) int { return cmp.Compare(a.Name, b.Name) })
	return list, nil
}

// voters waits until the cluster consists of n voters. The member lost, if there is one, must have
// another ID than before.
func (c *client) voters(t *testing.T, n int, lost string, before memberList) memberList {
	t.Helper()
	var list memberList
	eventually(t, 4*time.Minute, fmt.Sprintf("%s: %d members vote", c.ns, n), func() (err error) {
		if list, err = c.list(t.Context()); err != nil {
			return err
		}
		return list.voters(n, lost, before)
	})
	return list
}

// worst is the worst that a client has seen during a change.
type worst struct {
	stall         time.Duration // between two acknowledged writes
	ready, voters int
	refusal       error  // the first error after which a client would not repeat its write
	noQuorum      string // the first moment at which no majority of the voters had ready pods
}

// during writes all the time while change runs, and then verifies all writes.
func (c *client) during(t *testing.T, what string, change func()) worst {
	t.Helper()
	api, before := newAPI(t), len(c.written)
	seen := worst{ready: 99, voters: 99}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	stop := func() { cancel(); running.Wait() }
	defer stop() // also if change ends the test
	repeat := func(every time.Duration, f func()) {
		running.Go(func() {
			for sleep.For(ctx, every) == nil {
				f()
			}
		})
	}
	last, repeated := time.Now(), 0
	repeat(50*time.Millisecond, func() {
		err := c.put(ctx)
		stall := time.Since(last)
		seen.stall = max(seen.stall, stall)
		if err != nil {
			if ctx.Err() == nil {
				repeated++
			}
			if seen.refusal == nil && isRefusal(err) {
				seen.refusal = err
			}
			return
		}
		if stall > 2*time.Second {
			t.Logf("writes have stalled for %.1f s", stall.Seconds())
		}
		last = time.Now()
	})
	var voters atomic.Pointer[[]member]
	// The API can show a new pod as unready for a moment after its probe has passed and the rollout has stopped
	// the next one. Each pod therefore counts as ready for that long.
	const statusLag = 2 * time.Second
	lastReady := map[string]time.Time{}
	repeat(250*time.Millisecond, func() {
		all, err := api.pods(ctx, c.ns)
		if err != nil {
			return
		}
		for _, p := range all {
			if p.ready() {
				lastReady[p.Metadata.Name] = time.Now()
			}
		}
		ready := slices.DeleteFunc(all, func(p pod) bool { return time.Since(lastReady[p.Metadata.Name]) > statusLag })
		seen.ready = min(seen.ready, len(ready))
		if known := voters.Load(); known != nil && seen.noQuorum == "" {
			seen.noQuorum = missingQuorum(*known, ready)
		}
	})
	repeat(250*time.Millisecond, func() {
		if list, err := c.list(ctx); err == nil {
			voting := slices.DeleteFunc(list.Members, func(m member) bool { return m.IsLearner })
			voters.Store(&voting)
			seen.voters = min(seen.voters, len(voting))
		}
	})
	change()
	stop()
	t.Logf("%s: %d writes, %d repeated, longest stall %.1f s; at worst %d pods ready and %d voters",
		what, len(c.written)-before, repeated, seen.stall.Seconds(), seen.ready, seen.voters)
	if len(c.written) == before || seen.ready == 99 || seen.voters == 99 {
		t.Fatalf("%s: nothing was written or observed", what)
	}
	c.verify(t)
	return seen
}

// isRefusal reports whether etcd has rejected a request for another reason than an election or a shutdown.
func isRefusal(err error) bool {
	var etcdError rpctypes.EtcdError
	return errors.As(err, &etcdError) && etcdError.Code() != codes.Unavailable
}

// missingQuorum describes the present moment, unless a majority of the voters have ready pods.
func missingQuorum(voters []member, ready []pod) string {
	var running []string
	for _, m := range voters {
		if slices.ContainsFunc(ready, func(p pod) bool { return p.Metadata.Name == m.Name }) {
			running = append(running, m.Name)
		}
	}
	if len(running) > len(voters)/2 {
		return ""
	}
	return fmt.Sprintf("at %s, only %v of %d voters were ready", time.Now().Format(time.TimeOnly), running, len(voters))
}

// keptQuorum fails unless a majority of the voters had ready pods, apart from a lag in their status.
func (w worst) keptQuorum(t *testing.T) {
	t.Helper()
	if w.noQuorum != "" {
		t.Errorf("the quorum was lost: %s", w.noQuorum)
	}
}

// noWriteFailed fails unless etcd has accepted every write. The client repeats a write that takes over two seconds, or
// that a stopping member or an election interrupts.
func (w worst) noWriteFailed(t *testing.T) {
	t.Helper()
	const maxStall = 20 * time.Second // This is shorter than an outage for a DNS cache or a readiness delay.
	w.keptQuorum(t)
	if w.refusal != nil {
		t.Errorf("etcd has refused a write: %v", w.refusal)
	}
	if w.stall > maxStall {
		t.Errorf("writes have stopped for %s", w.stall)
	}
}

// atLeast fails if fewer pods were ready, or fewer members voted, at any time.
func (w worst) atLeast(t *testing.T, ready, voters int) {
	t.Helper()
	if w.ready < ready || w.voters < voters {
		t.Errorf("at worst %d pods were ready and %d members voted, want at least %d and %d", w.ready, w.voters, ready, voters)
	}
}
