package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/discovery/srv"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/internal/start/handoff"
	"github.com/etcdinit/etcdinit/internal/testkit/nameserver"
)

const stepTimeout = 2 * time.Minute

// member is one node: it has its own address, and directories that would be on its own machine
// in a real cluster.
type member struct {
	name   string
	addr   netip.Addr
	dir    string
	result *agent.Result // of the last boot
	etcd   *embed.Etcd   // nil while the member is stopped
	spans  []span
}

// span is one bar of the timeline.
type span struct {
	step       string
	start, end time.Time
}

func newMember(i int, dir string) *member {
	name := "etcd-" + strconv.Itoa(i)
	return &member{name: name, addr: netip.AddrFrom4([4]byte{127, 0, 0, byte(i & 0xff)}), dir: filepath.Join(dir, name)}
}

func (m *member) host() string { return m.name + "." + domain }
func (m *member) clientURL(port int) string {
	return "http://" + net.JoinHostPort(m.addr.String(), strconv.Itoa(port))
}

type cluster struct {
	dir                  string
	peerPort, clientPort int
	members              []*member
	dns                  *nameserver.Server
	config               string // the text of the shared etcd.yaml
	bootedAt             time.Time
}

// checkAddresses makes sure that the ports of all members are free; if not, the error is one
// clear line.
func (c *cluster) checkAddresses() error {
	for _, m := range c.members {
		if err := c.checkAddressesOf(m); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) checkAddressesOf(m *member) error {
	for _, port := range []int{c.peerPort, c.clientPort} {
		l, err := net.Listen("tcp4", net.JoinHostPort(m.addr.String(), strconv.Itoa(port)))
		if err != nil {
			return listenError(m, port, err)
		}
		if err := l.Close(); err != nil {
			return err
		}
	}
	return nil
}

func listenError(m *member, port int, err error) error {
	if runtime.GOOS == "darwin" && m.addr != netip.AddrFrom4([4]byte{127, 0, 0, 1}) {
		return fmt.Errorf("%s cannot be bound (%w): this system has no loopback alias for it; add one: sudo ifconfig lo0 alias %s up",
			m.addr, err, m.addr)
	}
	return fmt.Errorf("port %d of %s is in use (%w): stop the program that uses it, or choose other ports with --peer-port and --client-port",
		port, m.addr, err)
}

// writeConfig writes the static configuration. Its data-dir is relative: each member's folder
// stands for a machine with its own disk.
func (c *cluster) writeConfig() error {
	c.config = fmt.Sprintf(`data-dir: data
listen-peer-urls: http://0.0.0.0:%d
listen-client-urls: http://0.0.0.0:%d
initial-cluster-token: demo-%s
discovery-srv: %s
log-level: error
`, c.peerPort, c.clientPort, strconv.FormatInt(time.Now().UnixNano(), 36), strings.TrimSuffix(domain, "."))
	return os.WriteFile(c.configPath(), []byte(c.config), 0o600)
}

func (c *cluster) configPath() string { return filepath.Join(c.dir, "etcd.yaml") }

// boot runs all agents at the same time; each starts its etcd as soon as it is done.
func (c *cluster) boot(ctx context.Context, change func(*agent.Config)) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	c.bootedAt = time.Now()
	errs := make([]error, len(c.members))
	var wg sync.WaitGroup
	for i, m := range c.members {
		wg.Go(func() {
			if err := c.bootMember(ctx, m, change); err != nil {
				errs[i] = fmt.Errorf("%s: %w", m.name, err)
				cancel() // the others would wait for this one
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		c.stop()
		return err
	}
	return nil
}

// load reads the shared configuration for a member.
func (c *cluster) load(m *member) (*etcdconf.Config, error) {
	conf, err := etcdconf.Load(c.configPath(), nil, nil) // There are no flags and no variables.
	if err != nil {
		return nil, err
	}
	conf.DataDir = filepath.Join(m.dir, conf.DataDir)
	return conf, nil
}

// bootMember runs the agent, then etcd; change sets what differs from a first start.
func (c *cluster) bootMember(ctx context.Context, m *member, change func(*agent.Config)) error {
	conf, err := c.load(m)
	if err != nil {
		return err
	}
	resolved := filepath.Join(m.dir, "etcd.yaml") // The agent writes this member's configuration here.
	cfg := agent.Config{
		Etcd: conf, Timeout: stepTimeout, Log: zap.NewNop(), Discovery: peerset.Options{
			Registry: discovery.Registry{"srv": srv.New}, Source: "srv://" + conf.DiscoverySRV, Size: len(c.members),
			DNSServers: []netip.AddrPort{c.dns.Addr()},
			SelfIP:     m.addr, // on separate machines this needs no flag
		},
		// All members share this machine and the ports, so each etcd listens only on its own address.
		Handoff: handoff.Options{ListenSelf: true, ConfigOut: resolved},
		Quorum:  agent.QuorumAll,
	}
	if change != nil {
		change(&cfg)
	}
	const dryRun = false
	m.result, err = agent.Init(ctx, cfg, dryRun)
	if err != nil {
		return err
	}
	for _, s := range m.result.Spans {
		if s.Ms < 1 {
			continue // too short for a bar
		}
		end := s.Start.Add(time.Duration(s.Ms * float64(time.Millisecond)))
		m.spans = append(m.spans, span{stepLabel(s.Step), s.Start, end})
	}
	return m.startEtcd(ctx, resolved)
}

// startEtcd starts a real etcd with only the resolved configuration.
func (m *member) startEtcd(ctx context.Context, resolved string) error {
	cfg, err := embed.ConfigFromFile(resolved)
	if err != nil {
		return err
	}
	cfg.Dir = filepath.Join(m.dir, "data")
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	starting := time.Now()
	m.etcd, err = embed.StartEtcd(cfg)
	if err != nil {
		return err
	}
	select {
	case <-m.etcd.Server.ReadyNotify():
		m.spans = append(m.spans, span{"etcd starts, elects, is ready", starting, time.Now()})
		return nil
	case err := <-m.etcd.Err():
		return err
	case <-ctx.Done():
		return fmt.Errorf("etcd is not ready: %w", context.Cause(ctx))
	}
}

// stop ends all servers at the same time. A server that never became ready may not end; it
// dies with the process.
func (c *cluster) stop() {
	var wg sync.WaitGroup
	for _, m := range c.members {
		if m.etcd != nil {
			wg.Go(m.stop)
		}
	}
	stopped := make(chan struct{})
	go func() { wg.Wait(); close(stopped) }()
	select {
	case <-stopped:
	case <-time.After(5 * time.Second):
	}
}

// stop ends the member's server at once.
func (m *member) stop() {
	m.etcd.Server.HardStop() // there may be no member to transfer the leadership to
	m.etcd.Close()
	m.etcd = nil
}

// useDemoDNS sends all lookups of this process to the demo's own DNS server, like resolv.conf
// on the members' machines.
func (c *cluster) useDemoDNS() {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, c.dns.Addr().String())
	}}
}

// The key that shows that the cluster works.
const key, value = "how", "all at once"

// writeAndShow writes a key through the first member, reads it through the last, and prints the
// member list.
func (c *cluster) writeAndShow(ctx context.Context, out io.Writer) error {
	err := c.withClient(ctx, c.members[0], func(ctx context.Context, etcd *clientv3.Client) error {
		_, err := etcd.Put(ctx, key, value)
		return err
	})
	if err != nil {
		return err
	}
	return c.show(ctx, out, "written through "+c.members[0].name)
}

// show reads the key through the last member and prints the member list.
func (c *cluster) show(ctx context.Context, out io.Writer, origin string) error {
	last := c.members[len(c.members)-1]
	return c.withClient(ctx, last, func(ctx context.Context, etcd *clientv3.Client) error {
		got, err := etcd.Get(ctx, key)
		if err != nil {
			return err
		}
		if len(got.Kvs) != 1 || string(got.Kvs[0].Value) != value {
			return fmt.Errorf("%s was %s, but %s answers %v", key, origin, last.name, got.Kvs)
		}
		list, err := etcd.MemberList(ctx)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "Cluster %s: %q %s, read through %s.\n\n", c.members[0].result.ClusterID, value, origin, last.name)
		slices.SortFunc(list.Members, func(a, b *etcdserverpb.Member) int { return strings.Compare(a.Name, b.Name) })
		for _, m := range list.Members {
			fmt.Fprintf(out, "  %-16x  %-8s  %s  %s\n", m.ID, m.Name, strings.Join(m.PeerURLs, ","), strings.Join(m.ClientURLs, ","))
		}
		return nil
	})
}

// withClient runs calls with a client of one member.
func (c *cluster) withClient(ctx context.Context, m *member, calls func(context.Context, *clientv3.Client) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{m.clientURL(c.clientPort)}, Logger: zap.NewNop()})
	if err != nil {
		return err
	}
	return errors.Join(calls(ctx, etcd), etcd.Close())
}

func indent(text string) string {
	return "  " + strings.ReplaceAll(strings.TrimRight(text, "\n"), "\n", "\n  ") + "\n"
}

const (
	domain     = "demo.example."
	serverName = "_etcd-server._tcp." + domain
	clientName = "_etcd-client._tcp." + domain
)

// zone is the DNS server's content: an SRV record and an address for each member.
func (c *cluster) zone() string {
	var b strings.Builder
	fmt.Fprintf(&b, "$TTL 5\n%s SOA ns.%[1]s hostmaster.%[1]s 1 60 60 60 1\n", domain)
	for _, m := range c.members {
		fmt.Fprintf(&b, "%s SRV 0 0 %d %s\n%[3]s A %s\n", serverName, c.peerPort, m.host(), m.addr)
	}
	return b.String()
}

// summary counts the SRV queries that the DNS server has received.
func summary(s *nameserver.Server) string {
	servers := 0
	clients := 0
	for _, query := range s.Queries() {
		switch {
		case strings.Contains(query, " "+serverName+" "):
			servers++
		case strings.Contains(query, " "+clientName+" "):
			clients++
		}
	}
	return fmt.Sprintf("etcdinit asked DNS %d times for the members and %d times for client URLs.", servers, clients)
}
