//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// onlyInFullStage skips a test that is too slow for the stage e2e.
func onlyInFullStage(t *testing.T) {
	t.Helper()
	if os.Getenv("ETCDINIT_E2E_FULL") == "" {
		t.Skip("runs in a stage of its own, with ETCDINIT_E2E_FULL=1")
	}
}

// blocksOf returns the lines of each block of commands that follows a comment "run: NAME".
func blocksOf(t *testing.T, path string) map[string][]string {
	t.Helper()
	return readPage(t, path).blocks
}

// page is a Markdown file whose commands a test runs word for word.
type page struct {
	t      *testing.T
	path   string
	text   string
	blocks map[string][]string
	used   sync.Map
}

func readPage(t *testing.T, path string) *page {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	p := &page{t: t, path: path, text: string(text), blocks: map[string][]string{}}
	for _, m := range regexp.MustCompile("(?s)<!-- run: (\\S+) -->\n *```sh\n(.*?)```").FindAllStringSubmatch(p.text, -1) {
		p.blocks[m[1]] = strings.Split(strings.TrimSpace(m[2]), "\n")
	}
	return p
}

// block returns the commands of a block, and counts it as run.
func (p *page) block(name string) string {
	p.t.Helper()
	if len(p.blocks[name]) == 0 {
		p.t.Fatalf("%s has no block %s", p.path, name)
	}
	p.used.Store(name, true)
	return strings.Join(p.blocks[name], "\n")
}

// span returns the one inline command that begins with these words.
func (p *page) span(words string) string {
	p.t.Helper()
	m := regexp.MustCompile("`("+regexp.QuoteMeta(words)+"[^`]*)`").FindAllStringSubmatch(p.text, -1)
	if len(m) != 1 {
		p.t.Fatalf("%s has %d commands that begin with %q", p.path, len(m), words)
	}
	return m[0][1]
}

// wantAllRun fails for each block that was not run, except those that another test runs.
func (p *page) wantAllRun(elsewhere ...string) {
	p.t.Helper()
	for name := range p.blocks {
		if _, used := p.used.Load(name); !used && !slices.Contains(elsewhere, name) {
			p.t.Errorf("nobody runs the block %s of %s", name, p.path)
		}
	}
}

// room gives a host its own /etc, /var/lib, /var/log, /run and /usr, as a machine has.
// What is installed in /usr stays in memory.
const room = `
mkdir -p machine/etc machine/lib/dpkg machine/log machine/usr machine/run/etcd machine/run/etcdinit
cp -a /etc/. machine/etc/
cp -a /var/lib/dpkg/status machine/lib/dpkg/ || true
mount -t tmpfs machine machine/usr
mkdir machine/usr/new machine/usr/work
mount -t overlay -o lowerdir=/usr,upperdir=machine/usr/new,workdir=machine/usr/work machine /usr
mount --bind machine/etc /etc
mount --bind machine/lib /var/lib
mount --bind machine/log /var/log
mount --bind machine/run /run
cp "$0"/etcd "$0"/etcdctl /usr/local/bin/
mkdir -p /etc/etcd`

// machines are the hosts etcd-1, etcd-2 and so on of README.md's quick start. Each has the programs
// and the config file at the paths that the manual uses. The first three are in DNS.
type machines struct {
	*cluster

	all     []*lab.Host
	config  string
	running sync.Map // the last launched process of each host
}

func newMachines(t *testing.T, n int) *machines {
	t.Helper()
	m := &machines{cluster: &cluster{Lab: lab.New(t), t: t, shape: shape{family: "4"}}}
	m.config = regexp.MustCompile("(?s)\n```yaml\n(.*?)```").FindStringSubmatch(readPage(t, "../README.md").text)[1]
	m.dns = m.host("dns")
	for i := range n {
		m.all = append(m.all, m.host(fmt.Sprintf("etcd-%d", i+1)))
	}
	m.UseDNS(m.all, m.dns)
	m.resize(m.all[:3])
	m.CoreDNS(m.dns, m.zone)
	m.Each(m.all, func(h *lab.Host) {
		h.MustRun("sh", "-ec", room+"\ncp $1 /usr/local/bin/", filepath.Dir(m.Tool("etcd-3.7/etcd")), etcdinit)
		h.Write("machine/etc/etcd/etcd.yaml", m.config)
	})
	return m
}

// publish puts exactly these hosts into DNS.
func (m *machines) publish(hosts []*lab.Host) {
	m.resize(hosts)
	m.UpdateCoreDNS(m.dns, m.zone)
}

func (m *machines) sh(h *lab.Host, commands string) string {
	m.t.Helper()
	return h.MustRun("sh", "-ec", commands)
}

// launch runs commands of which the last keeps running. That one replaces the shell, to get signals.
func (m *machines) launch(h *lab.Host, commands string) {
	last := strings.LastIndex(commands, "\n") + 1
	m.running.Store(h, h.Start("sh", "-ec", commands[:last]+"exec "+commands[last:]))
}

// stop ends what was last launched on the host.
func (m *machines) stop(h *lab.Host) {
	p, _ := m.running.Load(h)
	if proc, ok := p.(*lab.Proc); ok {
		proc.Stop()
	}
}

// await repeats a command on the first host until it succeeds, and returns its output.
func (m *machines) await(command string) (out string) {
	m.t.Helper()
	m.Eventually(command, 2*time.Minute, func() error {
		got := m.hosts[0].Run("sh", "-ec", command)
		if out = got.Stdout; got.Status != 0 {
			return errors.New(got.Stdout + got.Stderr)
		}
		return nil
	})
	return out
}

// wantGreeting waits until the etcd of the host returns "hello" for the key greeting.
func (m *machines) wantGreeting(h *lab.Host) {
	m.t.Helper()
	m.Eventually("the greeting on "+h.Name, time.Minute, func() error {
		if got := h.Run("sh", "-ec", "etcdctl get --print-value-only greeting"); got.Stdout != "hello\n" {
			return errors.New(got.Stdout + got.Stderr)
		}
		return nil
	})
}
