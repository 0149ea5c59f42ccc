package agent

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/testkit/exittest"
)

type panickingSource struct{}

func (panickingSource) Discover(context.Context) ([]discovery.Peer, error) { panic("broken") }

func lookupPanics(c *Config) {
	c.Discovery.Registry["lab"] = func(*url.URL, discovery.Env) (discovery.Provider, error) { return panickingSource{}, nil }
}

func TestFailuresDoNotStopARestart(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, warning string
		change        func(*Config)
	}{
		{"a lookup panics", "panickingSource.Discover", lookupPanics},
		{"opening the source panics", "cannot ask discovery", func(c *Config) {
			c.Discovery.Registry["lab"] = func(*url.URL, discovery.Env) (discovery.Provider, error) { panic("broken") }
		}},
		{"the interfaces cannot be read", "no netlink", func(c *Config) {
			c.Discovery.Interface = "eth0"
			c.Discovery.LocalAddrs = func(string) ([]netip.Addr, error) { return nil, errors.New("no netlink") }
		}},
		{"the goroutine of a probe panics", "cannot ask m2", func(c *Config) {
			c.dialOverride = func(context.Context, string, string) (net.Conn, error) { panic("broken") }
		}},
		{"another step panics", "the restart check has failed", func(c *Config) {
			c.CheckSeeding = func(context.Context) error { panic("broken") }
		}},
		{"--timeout passes at once", "", withTimeout(time.Nanosecond)},
		{"the report cannot be written", "", func(c *Config) { c.Report = os.DevNull + "/report" }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := nodeWithUsedData(t)
			env := filepath.Join(t.TempDir(), "env")
			res := n.start(t, tt.change, func(c *Config) { c.Handoff.EnvFile = env }).ok()
			if res.Action != Kept || !strings.Contains(strings.Join(res.Warnings, "\n"), tt.warning) {
				t.Errorf("%s with the warnings %q", res.Action, res.Warnings)
			}
			if text, err := os.ReadFile(env); err != nil || !strings.Contains(string(text), n.peerURL("m1")) {
				t.Errorf("the handoff is %q, %v", text, err)
			}
		})
	}
}

// TestUnreadableCertificateDoesNotStopARestart: discovery lacks this node, so its own URL would be asked.
func TestUnreadableCertificateDoesNotStopARestart(t *testing.T) {
	t.Parallel()
	n := nodeWithUsedData(t)
	n.dns("m1", n.lab.ip(9))
	missing := filepath.Join(t.TempDir(), "missing.pem")
	res := n.start(t, func(c *Config) { c.Etcd.PeerTLS = etcdconf.TLS{CertFile: missing, KeyFile: missing} }).ok()
	if !strings.Contains(strings.Join(res.Warnings, "\n"), "cannot ask the peers") {
		t.Errorf("warnings: %q", res.Warnings)
	}
}

// TestFailuresLeaveThePeersAsked: a failure of another step does not turn into an unchecked start.
func TestFailuresLeaveThePeersAsked(t *testing.T) {
	t.Parallel()
	for _, change := range []func(*Config){lookupPanics, withTimeout(time.Nanosecond), func(c *Config) { c.Report = os.DevNull + "/report" }} {
		n := nodeWithUsedData(t)
		n.hosts = map[string]string{"m2.example.org": n.lab.ip(2), "m3.example.org": n.lab.ip(3)}
		n.serveAsOtherMembers(t, n.etcdWithAllStarted(t, "c9"))
		n.start(t, change).refused(exit.Foreign, "cluster-replaced")
	}
}

// TestPanicHidesNoRefusal: the panic comes while the run waits, with evidence against the start.
func TestPanicHidesNoRefusal(t *testing.T) {
	t.Parallel()
	waitPanics := func(c *Config) { c.OnWait = func(progress.Wait) { panic("broken") } }

	moved := nodeWithUsedData(t)
	moved.dns("m1", moved.lab.ip(2))
	moved.dns("m2", moved.ip)
	_, err := Init(t.Context(), moved.config(t, waitPanics), false)
	exittest.WantRefusal(t, err, exit.Disagree, "foreign-data")

	removed := nodeWithUsedData(t)
	removed.serveAsOtherMembers(t, removed.etcdWithoutM1(t, http.StatusGone))
	_, err = Init(t.Context(), removed.config(t, waitPanics, ifRunning(decision.Join)), false)
	exittest.WantRefusal(t, err, exit.Foreign, "removed")

	gracePeriod := func(c *Config) { c.ReplaceAfter = time.Hour }
	_, err = Init(t.Context(), removed.config(t, panicsBeforeNextLookup, ifRunning(decision.Join), gracePeriod), false)
	exittest.WantRefusal(t, err, exit.Foreign, "removed")
}

// panicsBeforeNextLookup panics once, at the decision to ask discovery again after a wait.
func panicsBeforeNextLookup(c *Config) {
	waited := false
	c.OnWait = func(progress.Wait) { waited = true }
	debugLog, _ := observer.New(zap.DebugLevel)
	c.Log = zap.New(debugLog, zap.Hooks(func(e zapcore.Entry) error {
		if waited && e.Message == "decided" {
			waited = false
			panic("broken")
		}
		return nil
	}))
}

func TestPanicStopsAnEmptyNode(t *testing.T) {
	t.Parallel()
	cfg := newLab(t, 1).node(t, "m1").config(t, lookupPanics)
	defer func() {
		if recover() == nil {
			t.Error("the panic was swallowed")
		}
	}()
	_, _ = Init(t.Context(), cfg, false)
}
