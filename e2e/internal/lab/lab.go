//go:build e2e

// Package lab provides isolated hosts for an end-to-end test. Each host runs in a network namespace
// with its own addresses, resolv.conf and disk, and each test uses a separate bridge.
//
// An example:
//
//	l := lab.New(t)                         // skips, and says why, where it cannot run
//	dns, hosts := l.Host("dns"), l.Hosts("m1", "m2", "m3")
//	zone := lab.Records(hosts)              // SRV, A and AAAA of the hosts in example.org
//	l.CoreDNS(dns, zone)                    // or l.Dnsmasq, l.Bind, l.Script
//	l.UseDNS(hosts, dns)                    // resolv.conf of each host
//	for _, h := range hosts {
//		h.Write("etcd.yaml", config)        // one text for all: each host sees it as /srv/etcd.yaml
//	}
//	l.Each(hosts, func(h *lab.Host) {       // all at once
//		h.MustRun(etcdinit, "init", "--config-file", "etcd.yaml", …)
//		h.Etcd("3.6", "--config-file", "run/etcd.yaml")
//	})
//	l.Healthy(hosts...)                     // waits for the condition, never for a time
//
// A host's own directory (Host.Dir) is its disk, and the working directory of its processes. They
// see it as Lab.Home, so a configuration file can be the same, byte for byte, on every host.
//
// Nothing stays after the test: namespaces have no names, processes end with the test, and
// files are in the test's TempDir. When a test fails, the ends of all logs are printed.
package lab

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/testkit/poll"
	"github.com/etcdinit/etcdinit/internal/testkit/tooltest"
)

// Lab is one bridge and the hosts on it.
type Lab struct {
	// Home is where each host's processes see that host's own directory: /srv wherever possible.
	Home string
	// OmitLogs leaves it to a failed test to print the logs that matter.
	OmitLogs bool

	t     testing.TB
	ctx   context.Context // the life of the test that owns the lab
	dir   string
	hub   *namespace
	tools tools

	mu    sync.Mutex
	hosts []*Host
	procs []*Proc
	ca    *CA
}

// New makes a lab that lives as long as the test. If hosts cannot be made, the test is
// skipped; with ETCDINIT_E2E=required it fails.
func New(tb testing.TB) *Lab {
	tb.Helper()
	found, err := findTools()
	if err != nil {
		Skip(tb, "%v", err)
	}
	hub, err := newNamespace("hub", nil)
	if err != nil {
		Skip(tb, "hosts in network namespaces: %v", err)
	}
	l := &Lab{t: tb, ctx: tb.Context(), dir: tb.TempDir(), hub: hub, tools: found, Home: home(found.root, found.dir, os.TempDir())}
	tb.Cleanup(func() {
		l.printLogs()
		for _, h := range l.allHosts() {
			h.ns.close()
		}
		hub.close()
	})
	l.ip(hub, "link add br0 type bridge", "link set br0 up", "link set lo up")
	return l
}

// Check says why no lab can be made here, or returns nil.
func Check() error {
	if _, err := findTools(); err != nil {
		return err
	}
	ns, err := newNamespace("check", nil)
	if err != nil {
		return fmt.Errorf("hosts in network namespaces: %w", err)
	}
	ns.close()
	return nil
}

// Require skips the test if one of the named tools is missing: "etcd-3.4", "coredns",
// "dnsmasq", "named", "iptables".
func (l *Lab) Require(names ...string) {
	l.t.Helper()
	for _, name := range names {
		l.Tool(name)
	}
}

// Skip skips a test that this machine cannot run. With ETCDINIT_E2E=required, it fails the test.
func Skip(tb testing.TB, format string, args ...any) {
	tb.Helper()
	tooltest.Missing(tb, format, args...)
}

// home is a directory that exists on every system. Mounting a host's directory on it must not
// hide dirs.
func home(dirs ...string) string {
	for _, candidate := range []string{"/srv", "/mnt", "/media"} {
		info, err := os.Stat(candidate)
		hides := func(dir string) bool { return strings.HasPrefix(dir+"/", candidate+"/") }
		if err == nil && info.IsDir() && !slices.ContainsFunc(dirs, hides) {
			return candidate
		}
	}
	return "/opt"
}

// Hosts makes a host for each name.
func (l *Lab) Hosts(names ...string) []*Host {
	l.t.Helper()
	hosts := make([]*Host, 0, len(names))
	for _, name := range names {
		hosts = append(hosts, l.Host(name))
	}
	return hosts
}

// Host makes a host; the n-th has the addresses 192.0.2.(10+n) and 2001:db8::(10+n).
func (l *Lab) Host(name string) *Host {
	l.t.Helper()
	n := len(l.allHosts()) + 1
	return l.HostAt(name, netip.AddrFrom4([4]byte{192, 0, 2, byte(10 + n)}),
		netip.MustParseAddr(fmt.Sprintf("2001:db8::%d", 10+n)))
}

// HostAt makes a host with exactly these addresses.
func (l *Lab) HostAt(name string, addrs ...netip.Addr) *Host {
	l.t.Helper()
	h := &Host{Name: name, Dir: filepath.Join(l.dir, name, "home"), lab: l, etc: filepath.Join(l.dir, name, "etc"), env: map[string]string{}}
	for _, dir := range []string{h.Dir, h.etc, filepath.Join(l.dir, name, "log")} {
		l.must(os.MkdirAll(dir, 0o755))
	}
	l.must(os.WriteFile(filepath.Join(h.etc, "resolv.conf"), nil, 0o644))
	l.must(os.WriteFile(filepath.Join(h.etc, "hosts"), []byte("127.0.0.1 localhost\n"), 0o644))
	binds := map[string]string{
		"/etc/resolv.conf": filepath.Join(h.etc, "resolv.conf"),
		"/etc/hosts":       filepath.Join(h.etc, "hosts"),
		l.Home:             h.Dir,
	}
	// Commands without flags would read this machine's files in these places.
	binds["/etc/etcd"] = h.etc
	for _, dir := range []string{"/etc/default", "/etc/kubernetes", "/var/backups"} {
		binds[dir] = filepath.Join(l.dir, name, "hidden", dir)
		l.must(os.MkdirAll(binds[dir], 0o755))
	}
	binds["/etc/etcd.env"] = filepath.Join(l.dir, name, "hidden", "etcd.env")
	l.must(os.WriteFile(binds["/etc/etcd.env"], nil, 0o644))
	ns, err := newNamespace(name, binds)
	if err != nil {
		l.t.Fatalf("lab: host %s: %v", name, err)
	}
	h.ns = ns
	l.mu.Lock()
	l.hosts = append(l.hosts, h)
	h.port = fmt.Sprintf("p%d", len(l.hosts))
	l.mu.Unlock()
	l.ip(l.hub, fmt.Sprintf("link add %s type veth peer name eth0 netns %s/ns/net", h.port, ns.proc),
		fmt.Sprintf("link set %s master br0 up", h.port))
	l.ip(ns, "link set lo up", "link set eth0 up")
	h.SetAddrs(addrs...)
	return h
}

// Each runs f for all hosts at the same time and waits for all.
func (l *Lab) Each(hosts []*Host, f func(h *Host)) {
	l.t.Helper()
	var wg sync.WaitGroup
	for _, h := range hosts {
		wg.Go(func() { f(h) })
	}
	wg.Wait()
	if l.t.Failed() {
		l.t.FailNow()
	}
	if l.t.Skipped() { // A missing tool has ended only its own goroutine.
		l.t.SkipNow()
	}
}

// Eventually calls f until it returns nil. After limit, the test fails with f's last error.
func (l *Lab) Eventually(what string, limit time.Duration, f func() error) {
	l.t.Helper()
	if err := poll.Retry(l.ctx, limit, 10*time.Millisecond, f); err != nil {
		l.t.Fatalf("%s: %v", what, err)
	}
}

// ip runs commands of ip(8) in a namespace.
func (l *Lab) ip(ns *namespace, commands ...string) {
	l.t.Helper()
	cmd := ns.command(l.ctx, "ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := ns.output(cmd); err != nil {
		l.t.Fatalf("lab: ip %s: %v: %s", strings.Join(commands, "; "), err, strings.TrimSpace(out))
	}
}

func (l *Lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatalf("lab: %v", err)
	}
}

func (l *Lab) allHosts() []*Host {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.hosts)
}

// printLogs prints the end of every process's output when the test failed.
func (l *Lab) printLogs() {
	if !l.t.Failed() || l.OmitLogs {
		return
	}
	l.mu.Lock()
	procs := slices.Clone(l.procs)
	l.mu.Unlock()
	for _, p := range procs {
		l.t.Logf("--- %s: %s\n%s", p.host.Name, p.line, lastLines(p.Log(), 40))
	}
}

func lastLines(text string, n int) string {
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	if len(lines) > n {
		lines = append([]string{fmt.Sprintf("(%d lines more)", len(lines)-n)}, lines[len(lines)-n:]...)
	}
	return strings.Join(lines, "\n")
}
