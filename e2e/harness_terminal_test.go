//go:build e2e

package e2e

import (
	"errors"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

const shellPrompt = "prompt>"

// terminal is a window of 80 by 24 with root's shell on one of the machines. It has its own tmux server.
type terminal struct {
	machines *machines
	host     *lab.Host
	socket   string
	server   *lab.Proc
}

func (m *machines) openTerminal(h *lab.Host, name string) *terminal {
	m.t.Helper()
	w := &terminal{machines: m, host: h, socket: "/run/tmux-" + name}
	w.server = h.Start(m.Tool("tmux"), "-S", w.socket, "-f", "/dev/null", "-D")
	m.Eventually("tmux listens", time.Minute, func() error {
		if got := h.Run(m.Tool("tmux"), "-S", w.socket, "set", "-g", "status", "off"); got.Status != 0 {
			return errors.New(output(got))
		}
		return nil
	})
	w.tmux("new-session", "-d", "-x", "80", "-y", "24", "env", "PS1="+shellPrompt, "sh")
	w.await(shellPrompt)
	return w
}

func (w *terminal) tmux(args ...string) string {
	w.machines.t.Helper()
	return w.host.MustRun(w.machines.Tool("tmux"), append([]string{"-S", w.socket}, args...)...)
}

// enter types a command.
func (w *terminal) enter(command string) {
	w.machines.t.Helper()
	w.tmux("send-keys", command, "Enter")
}

// await waits until the window shows a text. It returns all that the window has shown, as it would be copied.
func (w *terminal) await(text string) (shown string) {
	w.machines.t.Helper()
	w.machines.Eventually(w.host.Name+" shows "+text, 2*time.Minute, func() error {
		shown = w.tmux("capture-pane", "-p", "-J", "-S", "-")
		if !strings.Contains(shown, text) {
			return errors.New(shown)
		}
		return nil
	})
	return shown
}

// result waits for the end of the window's first command, and returns what that has left on the screen.
func (w *terminal) result() string {
	w.machines.t.Helper()
	_, below, _ := strings.Cut(w.await("\n"+shellPrompt), "\n")
	printed, _, _ := strings.Cut(below, shellPrompt)
	return printed
}

// hangUp closes the window, which sends SIGHUP to its programs.
func (w *terminal) hangUp() { w.server.Kill() }
