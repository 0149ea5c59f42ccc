// Package etcdtest runs etcd in a test's process. A test that starts a server is skipped under -short.
package etcdtest

import (
	"errors"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"golang.org/x/crypto/bcrypt"

	"github.com/etcdinit/etcdinit/internal/testkit/freeport"
	"github.com/etcdinit/etcdinit/internal/testkit/lengthy"
	"github.com/etcdinit/etcdinit/internal/testkit/poll"
)

const (
	// busyPortLimit is how long another program's connection may hold a server's port.
	busyPortLimit = 10 * time.Second
	readyLimit    = time.Minute
)

// Existing configures a member that starts from the data in dir, without any bootstrap settings.
// The member does not log, and does not sync its files.
func Existing(name, dir, peerURL, clientURL string) *embed.Config {
	cfg := embed.NewConfig()
	cfg.Name = name
	cfg.Dir = dir
	cfg.InitialCluster = ""
	cfg.ClusterState = embed.ClusterStateFlagExisting
	cfg.ListenPeerUrls = parseURL(peerURL)
	cfg.ListenClientUrls = parseURL(clientURL)
	cfg.AdvertisePeerUrls = cfg.ListenPeerUrls
	cfg.AdvertiseClientUrls = cfg.ListenClientUrls
	cfg.TickMs = 50
	cfg.UnsafeNoFsync = true
	cfg.BcryptCost = uint(bcrypt.MinCost)
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	return cfg
}

func parseURL(text string) []url.URL { return types.MustNewURLs([]string{text}) }

// Empty is like Existing, but for a member with an empty directory and free ports.
func Empty(tb testing.TB, name string) *embed.Config {
	tb.Helper()
	return Existing(name, tb.TempDir(), freeport.URL(tb), freeport.URL(tb))
}

// Bootstrap starts empty members as a new cluster, and waits until all are ready.
func Bootstrap(tb testing.TB, configs ...*embed.Config) []*embed.Etcd {
	tb.Helper()
	var peers []string
	for _, cfg := range configs {
		peers = append(peers, cfg.Name+"="+cfg.AdvertisePeerUrls[0].String())
	}
	for _, cfg := range configs {
		cfg.InitialCluster = strings.Join(peers, ",")
		cfg.ClusterState = embed.ClusterStateFlagNew
	}
	servers := Start(tb, configs...)
	for _, server := range servers {
		AwaitClusterVersion(tb, server)
	}
	return servers
}

// Start launches the members, and waits until all are ready.
func Start(tb testing.TB, configs ...*embed.Config) []*embed.Etcd {
	tb.Helper()
	var servers []*embed.Etcd
	for _, cfg := range configs {
		servers = append(servers, Launch(tb, cfg))
	}
	for _, server := range servers {
		AwaitReady(tb, server)
	}
	return servers
}

// Launch starts a member without waiting for a quorum. It retries while a port is busy. The server is
// stopped at the end of the test, unless the test has closed it.
func Launch(tb testing.TB, cfg *embed.Config) *embed.Etcd {
	tb.Helper()
	lengthy.Skip(tb)
	var server *embed.Etcd
	var err error
	stillBusy := poll.Retry(tb.Context(), busyPortLimit, 100*time.Millisecond, func() error {
		server, err = embed.StartEtcd(cfg)
		if errors.Is(err, syscall.EADDRINUSE) {
			return err
		}
		return nil
	})
	if stillBusy != nil {
		err = stillBusy
	}
	if err != nil {
		tb.Fatalf("cannot start member %s: %v", cfg.Name, err)
	}
	tb.Cleanup(func() { Stop(server) })
	return server
}

// AwaitReady waits until a member serves clients. It ends the test if that takes more than a minute.
func AwaitReady(tb testing.TB, server *embed.Etcd) {
	tb.Helper()
	select {
	case <-server.Server.ReadyNotify():
	case <-server.Server.StopNotify():
		tb.Fatalf("member %s stopped before it was ready", server.Config().Name)
	case <-time.After(readyLimit):
		tb.Fatalf("member %s was not ready within %v", server.Config().Name, readyLimit)
	}
}

// AwaitClusterVersion waits until a member knows the version of its new cluster. Before that, an empty
// etcd refuses to join.
func AwaitClusterVersion(tb testing.TB, server *embed.Etcd) {
	tb.Helper()
	poll.Until(tb, "the cluster has no version", func() bool { return server.Server.ClusterVersion() != nil })
}

// Stop closes a server without a transfer of leadership. It does nothing if the server is closed.
func Stop(server *embed.Etcd) {
	if !isClosed(server) {
		server.Server.HardStop()
		server.Close()
	}
}

// isClosed reports whether Close has closed the server's channel of errors. A second Close would panic.
func isClosed(server *embed.Etcd) bool {
	for {
		select {
		case _, open := <-server.Err():
			if !open {
				return true
			}
		default:
			return false
		}
	}
}
