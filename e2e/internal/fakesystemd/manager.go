//go:build e2e

// Package fakesystemd simulates systemd on a lab host, so that the manual's systemctl and journalctl
// commands run as printed.
//
// It reads the host's real units and drop-ins, and runs their commands with their user, variables and
// directories. It has no sandbox and no ordering, its timers never fire, and it does not restart a
// service that has failed. The stages systemd and hosts test those with the real systemd.
package fakesystemd

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// address is where the manager listens, in the host's own network namespace.
const address = "127.0.0.1:1"

// systemdRun is the host's systemd-run. It knows only the form "--pipe -p EnvironmentFile=FILE COMMAND".
const systemdRun = `#!/bin/sh -ea
test "$1 $2" = '--pipe -p'
. "${3#EnvironmentFile=}"
shift 3
eval "$*"
`

// client is the host's systemctl and journalctl. It sends its name and its arguments to the manager.
const client = `#!/bin/sh
exec curl --silent --fail-with-body --data-urlencode "arguments=$*" http://` + address + "/${0##*/}\n"

// Manager runs the services of one host.
type Manager struct {
	host *lab.Host

	mu          sync.Mutex
	environment []string            // NAME=value, for all services
	units       map[string]unit     // the units that were read since the last reload
	services    map[string]*service // the last start of each
	timers      map[string]bool     // whether each is active
}

// Install replaces the systemctl, journalctl and systemd-run of a host, which must have its own /usr, /etc,
// /run and /var/lib. All services get these variables, as with DefaultEnvironment=.
func Install(tb testing.TB, host *lab.Host, environment ...string) *Manager {
	tb.Helper()
	m := &Manager{
		host: host, environment: environment,
		units: map[string]unit{}, services: map[string]*service{}, timers: map[string]bool{},
	}
	host.Write("systemctl", client)
	host.MustRun("install", "systemctl", "/usr/bin/")
	host.MustRun("install", "systemctl", "/usr/bin/journalctl")
	host.Write("systemd-run", systemdRun)
	host.MustRun("install", "systemd-run", "/usr/bin/")
	listener := host.Listen(address)
	go func() {
		_ = http.Serve(listener, http.HandlerFunc(m.handle)) // It ends when the test closes the listener.
	}()
	tb.Cleanup(m.PowerOff)
	return m
}

// PowerOff kills all services.
func (m *Manager) PowerOff() {
	m.mu.Lock()
	services := maps.Clone(m.services)
	m.mu.Unlock()
	for _, s := range services {
		s.kill()
	}
}

// Boot starts the enabled services, and does not wait for them.
func (m *Manager) Boot() error {
	m.reload()
	return m.startWants("multi-user.target")
}

// Journal returns what a service has printed since its last start.
func (m *Manager) Journal(name string) string {
	if s := m.lastStart(fullName(name)); s != nil {
		return s.output()
	}
	return ""
}

func (m *Manager) handle(w http.ResponseWriter, r *http.Request) {
	arguments := r.FormValue("arguments")
	if r.URL.Path == "/journalctl" {
		m.journalctl(w, strings.Fields(arguments))
		return
	}
	if err := m.systemctl(w, strings.Fields(arguments)); err != nil {
		http.Error(w, fmt.Sprintf("systemctl %s: %v", arguments, err), http.StatusInternalServerError)
	}
}

// journalctl prints the Journal of each unit that follows -u, and ignores all other flags.
func (m *Manager) journalctl(stdout io.Writer, arguments []string) {
	for i := 1; i < len(arguments); i++ {
		if arguments[i-1] == "-u" {
			fmt.Fprint(stdout, m.Journal(arguments[i]))
		}
	}
}

// options are the flags of systemctl.
type options struct{ now, noBlock bool }

func (m *Manager) systemctl(stdout io.Writer, arguments []string) error {
	var o options
	var words []string
	for _, argument := range arguments {
		switch argument {
		case "--now":
			o.now = true
		case "--no-block":
			o.noBlock = true
		default:
			words = append(words, argument)
		}
	}
	switch verb, operands := words[0], words[1:]; verb {
	case "cat":
		u, err := m.load(fullName(operands[0]))
		if err != nil {
			return err
		}
		fmt.Fprint(stdout, u.text)
	case "status":
		if s := m.lastStart(fullName(operands[0])); s != nil {
			fmt.Fprintf(stdout, "Status: %q\n", s.lastStatus())
		}
	case "daemon-reload":
		m.reload()
	case "set-environment":
		m.setEnvironment(operands)
	case "unset-environment":
		m.unsetEnvironment(operands)
	default:
		for _, name := range operands {
			if err := m.apply(verb, fullName(name), o); err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *Manager) apply(verb, name string, o options) error {
	u, err := m.load(name)
	if err != nil {
		return err
	}
	switch verb {
	case "start":
		return m.start(u, o)
	case "stop":
		m.stop(name)
		return nil
	case "restart":
		m.stop(name)
		return m.start(u, o)
	case "enable":
		return m.enable(u, o)
	case "disable":
		return m.disable(u, o)
	case "is-enabled":
		_, err := shell(m.host, `test -L "$1"`, u.enableLink())
		return err
	case "is-active":
		if !m.isActive(name) {
			return errors.New("inactive")
		}
		return nil
	}
	return errors.ErrUnsupported
}

func (m *Manager) isActive(name string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.services[name]; s != nil {
		return s.active()
	}
	return m.timers[name]
}

func (m *Manager) setTimer(name string, active bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.timers[name] = active
}

func (m *Manager) enable(u unit, o options) error {
	if _, err := shell(m.host, `mkdir -p "${2%/*}"; ln -sf "$1" "$2"`, u.file, u.enableLink()); err != nil {
		return err
	}
	m.reload()
	if !o.now {
		return nil
	}
	return m.apply("start", u.name(), o)
}

func (m *Manager) disable(u unit, o options) error {
	if o.now {
		m.stop(u.name())
	}
	m.reload()
	_, err := shell(m.host, `rm -f "$1"`, u.enableLink())
	return err
}

func (m *Manager) start(u unit, o options) error {
	if path.Ext(u.name()) == ".timer" {
		m.setTimer(u.name(), true)
		return nil
	}
	m.mu.Lock()
	s := m.services[u.name()]
	if s == nil || !s.running() {
		s = startService(m.host, u, slices.Clone(m.environment), func() error { return m.startWants(u.name()) })
		m.services[u.name()] = s
	}
	m.mu.Unlock()
	if o.noBlock {
		return nil
	}
	return s.waitReady()
}

// stop ends a service, and those that it has pulled in.
func (m *Manager) stop(name string) {
	if path.Ext(name) == ".timer" {
		m.setTimer(name, false)
		return
	}
	for _, each := range append([]string{name}, m.wants(name)...) {
		if s := m.lastStart(each); s != nil {
			s.stop()
		}
	}
}

// wants returns the enabled units that a start of this one pulls in.
func (m *Manager) wants(name string) []string {
	return strings.Fields(m.host.Run("ls", wantsDir(name)).Stdout)
}

func (m *Manager) startWants(name string) error {
	return m.systemctl(io.Discard, append([]string{"start", "--no-block"}, m.wants(name)...))
}

func (m *Manager) lastStart(name string) *service {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.services[name]
}

// load returns a unit. As with systemd, a change of its files applies only after a reload.
func (m *Manager) load(name string) (unit, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if u, loaded := m.units[name]; loaded {
		return u, nil
	}
	u, err := readUnit(m.host, name)
	if err == nil {
		m.units[name] = u
	}
	return u, err
}

func (m *Manager) reload() {
	m.mu.Lock()
	defer m.mu.Unlock()
	clear(m.units)
}

func (m *Manager) setEnvironment(variables []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.environment = append(m.environment, variables...)
}

func (m *Manager) unsetEnvironment(names []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.environment = slices.DeleteFunc(m.environment, func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(names, name)
	})
}

// shell runs a script as root, with the arguments as $1, $2 and so on.
func shell(host *lab.Host, script string, arguments ...string) (string, error) {
	result := host.Run("sh", append([]string{"-ec", script, "sh"}, arguments...)...)
	if result.Status != 0 {
		return "", fmt.Errorf("status %d: %s", result.Status, result.Stderr)
	}
	return result.Stdout, nil
}
