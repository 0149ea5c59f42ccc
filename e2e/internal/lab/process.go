//go:build e2e

package lab

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Proc is a process on a host.
type Proc struct {
	host *Host
	line string
	log  string
	cmd  *exec.Cmd
	done chan struct{} // closed when it has ended
	end  time.Time
}

// Result is how a process ended. Status is -1 if a signal ended it.
type Result struct {
	Status         int
	Stdout, Stderr string
	Took           time.Duration
	CPU            time.Duration // processor time
}

// Start runs a program in the host's directory until it ends, or until the test does. Its
// output is kept (Proc.Log).
func (h *Host) Start(program string, args ...string) *Proc {
	h.lab.t.Helper()
	h.lab.mu.Lock()
	log := filepath.Join(filepath.Dir(h.Dir), "log", fmt.Sprintf("%03d-%s", len(h.lab.procs), filepath.Base(program)))
	p := &Proc{host: h, log: log, line: h.line(program, args), done: make(chan struct{})}
	h.lab.procs = append(h.lab.procs, p)
	h.lab.mu.Unlock()
	out, err := os.Create(log)
	h.lab.must(err)
	p.cmd = h.command(program, args...)
	p.cmd.Stdout, p.cmd.Stderr = out, out
	if err := h.ns.do(p.cmd.Start); err != nil {
		h.lab.t.Fatalf("lab: %s: %s: %v", h.Name, p.line, err)
	}
	go func() {
		_ = p.cmd.Wait() // ProcessState has the result
		p.end = time.Now()
		_ = out.Close() // nothing is buffered
		close(p.done)
	}()
	return p
}

// Run runs a program on the host and waits for its end.
func (h *Host) Run(program string, args ...string) Result {
	h.lab.t.Helper()
	cmd := h.command(program, args...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	var start time.Time
	err := h.ns.do(func() error { start = time.Now(); return cmd.Start() })
	if err != nil {
		h.lab.t.Fatalf("lab: %s: %s: %v", h.Name, h.line(program, args), err)
	}
	err = cmd.Wait()
	took := time.Since(start)
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		h.lab.t.Fatalf("lab: %s: %s: %v", h.Name, h.line(program, args), err)
	}
	return Result{
		Status: cmd.ProcessState.ExitCode(), Stdout: stdout.String(), Stderr: stderr.String(),
		Took: took, CPU: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(),
	}
}

// MustRun runs a program and returns its standard output. If its status is not 0, the test
// fails.
func (h *Host) MustRun(program string, args ...string) string {
	h.lab.t.Helper()
	return h.WantStatus(0, program, args...).Stdout
}

// WantStatus runs a program. If it has another status, the test fails.
func (h *Host) WantStatus(status int, program string, args ...string) Result {
	h.lab.t.Helper()
	result := h.Run(program, args...)
	if result.Status != status {
		h.lab.t.Fatalf("%s: %s: status %d, want %d\n%s%s", h.Name, h.line(program, args), result.Status, status, result.Stdout, result.Stderr)
	}
	return result
}

func (h *Host) command(program string, args ...string) *exec.Cmd {
	cmd := h.ns.command(h.lab.ctx, program, args...)
	cmd.Dir = h.lab.Home
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + h.lab.Home}
	if dir := coverDir(); dir != "" {
		cmd.Env = append(cmd.Env, "GOCOVERDIR="+dir)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for key, value := range h.env {
		cmd.Env = append(cmd.Env, key+"="+value)
	}
	slices.Sort(cmd.Env)
	return cmd
}

func (h *Host) line(program string, args []string) string {
	return strings.Join(append([]string{filepath.Base(program)}, args...), " ")
}

// Log is what the process has printed so far.
func (p *Proc) Log() string {
	content, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	return string(content)
}

// WaitLog waits until the process has printed text. If it ends before that, the test fails.
func (p *Proc) WaitLog(text string, limit time.Duration) {
	p.host.lab.t.Helper()
	p.host.lab.Eventually(fmt.Sprintf("%s: %s: output %q", p.host.Name, p.line, text), limit, func() error {
		running := p.Running()
		if strings.Contains(p.Log(), text) {
			return nil
		}
		if !running {
			p.host.lab.t.Fatalf("%s: %s: ended with %v without printing %q", p.host.Name, p.line, p.cmd.ProcessState, text)
		}
		return errors.New("not printed")
	})
}

// Running reports whether the process has not ended yet.
func (p *Proc) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Done is closed when the process has ended.
func (p *Proc) Done() <-chan struct{} { return p.done }

// Status is how the process ended, -1 for a signal. It waits for the end.
func (p *Proc) Status() int {
	<-p.done
	return p.cmd.ProcessState.ExitCode()
}

// Ended is when the process ended. It waits for the end.
func (p *Proc) Ended() time.Time {
	<-p.done
	return p.end
}

// CPU is the processor time that the process has taken. It waits for the end.
func (p *Proc) CPU() time.Duration {
	<-p.done
	return p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime()
}

// Kill is kill -9; it returns when the process is gone.
func (p *Proc) Kill() { p.Signal(syscall.SIGKILL); <-p.done }

// Stop is SIGTERM; it returns when the process is gone. If that takes more than 20 s, the test
// fails.
func (p *Proc) Stop() {
	p.host.lab.t.Helper()
	p.Signal(syscall.SIGTERM)
	p.Wait(20 * time.Second)
}

// Signal sends a signal, unless the process has ended.
func (p *Proc) Signal(sig os.Signal) {
	_ = p.cmd.Process.Signal(sig) // it may have ended meanwhile
}

// Wait waits for the process to end and returns its status, -1 for a signal.
func (p *Proc) Wait(limit time.Duration) int {
	p.host.lab.t.Helper()
	select {
	case <-p.done:
	case <-time.After(limit):
		p.host.lab.t.Fatalf("%s: %s: still running after %v", p.host.Name, p.line, limit)
	}
	return p.cmd.ProcessState.ExitCode()
}

// PID is the process's number.
func (p *Proc) PID() int { return p.cmd.Process.Pid }
