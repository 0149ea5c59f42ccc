//go:build e2e

package fakesystemd

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// Path is the PATH of the services.
const Path = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// service is one start of a unit.
type service struct {
	host *lab.Host
	unit unit

	ready chan struct{} // closed when a process has sent READY=1
	ended chan struct{} // closed when the last process has ended, and err is set
	err   error

	mu        sync.Mutex
	stopping  bool
	status    string // the last STATUS= that a process has sent
	processes []*lab.Proc
}

// startService runs the unit's commands in the background. It calls beforeMain between ExecStartPre= and ExecStart=.
func startService(host *lab.Host, u unit, environment []string, beforeMain func() error) *service {
	s := &service{host: host, unit: u, ready: make(chan struct{}), ended: make(chan struct{})}
	go func() {
		defer close(s.ended)
		s.err = s.run(environment, beforeMain)
	}()
	return s
}

func (s *service) run(environment []string, beforeMain func() error) error {
	if err := s.createDirectories(); err != nil {
		return err
	}
	variables, err := s.unit.variables(s.host)
	if err != nil {
		return err
	}
	socket := s.host.ListenUnixgram("@" + rand.Text())
	defer socket.Close()
	go s.readNotifications(socket)
	environment = slices.Concat([]string{Path, "NOTIFY_SOCKET=" + socket.LocalAddr().String()}, environment, variables)

	for _, command := range s.unit.settings["ExecStartPre"] {
		if err := s.execute(command, environment); err != nil {
			return err
		}
	}
	if err := beforeMain(); err != nil {
		return err
	}
	return s.execute(s.unit.last("ExecStart"), environment)
}

func (s *service) user() string { return cmp.Or(s.unit.last("User"), "root") }

func (s *service) createDirectories() error {
	for key, parent := range map[string]string{"StateDirectory": "/var/lib/", "RuntimeDirectory": "/run/"} {
		for _, name := range s.unit.settings[key] {
			mode := cmp.Or(s.unit.last(key+"Mode"), "0755")
			if _, err := shell(s.host, `install -d -o "$1" -g "$1" -m "$2" "$3"`, s.user(), mode, parent+name); err != nil {
				return err
			}
		}
	}
	return nil
}

// execute runs one command to its end. Its process group stands for the service's cgroup.
func (s *service) execute(command string, environment []string) error {
	asUser := []string{"setpriv", "--reuid", s.user(), "--regid", s.user(), "--init-groups", "--pdeathsig", "KILL", "env", "-i"}
	script := fmt.Sprintf("cd /; umask %s; exec %s", cmp.Or(s.unit.last("UMask"), "022"), command)

	s.mu.Lock()
	if s.stopping {
		s.mu.Unlock()
		return errors.New("the start was canceled")
	}
	process := s.host.Start("setsid", slices.Concat(asUser, environment, []string{"sh", "-c", script})...)
	s.processes = append(s.processes, process)
	s.mu.Unlock()

	status := process.Status()
	_ = syscall.Kill(-process.PID(), syscall.SIGKILL) // The group is usually empty.
	if status != 0 {
		return fmt.Errorf("%s: status %d", command, status)
	}
	return nil
}

// readNotifications reads until the socket is closed, because a full socket would block the sender.
func (s *service) readNotifications(socket net.PacketConn) {
	setReady := sync.OnceFunc(func() { close(s.ready) })
	message := make([]byte, 4096)
	for {
		n, _, err := socket.ReadFrom(message)
		if err != nil {
			return
		}
		for line := range strings.SplitSeq(string(message[:n]), "\n") {
			if line == "READY=1" {
				setReady()
			}
			if status, ok := strings.CutPrefix(line, "STATUS="); ok {
				s.setStatus(status)
			}
		}
	}
}

func (s *service) setStatus(status string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status = status
}

func (s *service) lastStatus() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// waitReady waits as systemctl start does for the types notify and oneshot.
func (s *service) waitReady() error {
	select {
	case <-s.ready:
		return nil
	case <-s.ended:
		return s.err
	}
}

func (s *service) running() bool {
	select {
	case <-s.ended:
		return false
	default:
		return true
	}
}

// active reports whether the service has sent READY=1, and still runs.
func (s *service) active() bool {
	select {
	case <-s.ready:
		return s.running()
	default:
		return false
	}
}

func (s *service) stop() {
	s.signal(syscall.SIGTERM)
	<-s.ended
	for _, name := range s.unit.settings["RuntimeDirectory"] {
		s.host.Run("rm", "-rf", "/run/"+name)
	}
}

func (s *service) kill() {
	s.signal(syscall.SIGKILL)
	<-s.ended
}

// signal ends the current command, and prevents the next.
func (s *service) signal(signal syscall.Signal) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping = true
	for _, process := range s.processes {
		process.Signal(signal)
	}
}

func (s *service) output() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var text strings.Builder
	for _, process := range s.processes {
		text.WriteString(process.Log())
	}
	return text.String()
}
