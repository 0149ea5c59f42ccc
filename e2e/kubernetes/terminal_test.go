//go:build kubernetes

package kubernetes

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/etcdinit/etcdinit/internal/testkit/poll"
)

// terminalLimit is the longest wait for a command's output or exit.
const terminalLimit = 12 * time.Minute

// terminal is a command that runs in a pseudo-terminal, as it does for an operator.
type terminal struct {
	cmd        *exec.Cmd
	keyboard   *os.File
	transcript string // the file with everything that the terminal has shown
	consumed   int    // bytes of the output that expect has returned
	exited     chan struct{}
}

// startInTerminal starts a command line. Its transcript is saved among the cluster's logs.
func startInTerminal(t *testing.T, commandLine string) *terminal {
	t.Helper()
	dir, source := work(t)
	name := strings.ReplaceAll(t.Name(), "/", "-") + time.Now().Format("-150405-*.txt")
	transcript, err := os.CreateTemp(filepath.Join(dir, "log"), name)
	require.NoError(t, err)
	fmt.Fprintln(transcript, "$", commandLine)
	t.Log("$", commandLine)

	keyboard, device := openPseudoTerminal(t)
	defer device.Close()
	cmd := exec.CommandContext(t.Context(), "bash", "-c", commandLine)
	cmd.Dir = source
	cmd.Env = append(cmd.Environ(), pathVariable(t))
	cmd.Stdin, cmd.Stdout, cmd.Stderr = device, device, device
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	require.NoError(t, cmd.Start())

	term := &terminal{cmd: cmd, keyboard: keyboard, transcript: transcript.Name(), exited: make(chan struct{})}
	go func() {
		defer close(term.exited)
		defer transcript.Close()
		_, _ = io.Copy(transcript, keyboard) // The read fails when the command has closed the terminal.
		_ = cmd.Wait()
	}()
	t.Cleanup(func() {
		_ = keyboard.Close()
		<-term.exited
	})
	return term
}

// openPseudoTerminal returns the operator's side and the command's side of a new terminal.
func openPseudoTerminal(t *testing.T) (keyboard, device *os.File) {
	t.Helper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	require.NoError(t, err)
	require.NoError(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	require.NoError(t, err)
	device, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	return os.NewFile(uintptr(fd), "/dev/ptmx"), device
}

// output returns what the command has printed so far, with the echo of the answers.
func (term *terminal) output(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(term.transcript)
	require.NoError(t, err)
	_, output, _ := strings.Cut(string(text), "\n")
	return strings.ReplaceAll(output, "\r", "")
}

func (term *terminal) hasExited() bool {
	select {
	case <-term.exited:
		return true
	default:
		return false
	}
}

// await waits for a condition, which must be met before the command exits.
func (term *terminal) await(t *testing.T, what string, isMet func() bool) {
	t.Helper()
	err := poll.Retry(t.Context(), terminalLimit, 200*time.Millisecond, func() error {
		hadExited := term.hasExited()
		if isMet() {
			return nil
		}
		require.False(t, hadExited, "the command has exited before %s:\n%s", what, term.output(t))
		return fmt.Errorf("still waiting until %s", what)
	})
	require.NoError(t, err, term.output(t))
}

// expect waits for a text, and returns the output between the previous expected text and this one.
func (term *terminal) expect(t *testing.T, text string) string {
	t.Helper()
	var before string
	term.await(t, "it prints "+text, func() (found bool) {
		before, _, found = strings.Cut(term.output(t)[term.consumed:], text)
		return found
	})
	term.consumed += len(before) + len(text)
	return before
}

// awaitPrompt waits until the command asks for a confirmation, and returns the output that expect has not returned yet.
// If the command exits instead, asks is false.
func (term *terminal) awaitPrompt(t *testing.T) (question string, asks bool) {
	t.Helper()
	term.await(t, "it asks or exits", func() bool {
		question = term.output(t)[term.consumed:]
		asks = strings.HasSuffix(question, " to continue: ")
		return asks || term.hasExited()
	})
	return question, asks
}

func (term *terminal) press(t *testing.T, keys string) {
	t.Helper()
	_, err := term.keyboard.WriteString(keys)
	require.NoError(t, err)
}

// answer waits for a prompt and types a line. It returns the output that led to the prompt.
func (term *terminal) answer(t *testing.T, prompt, line string) string {
	t.Helper()
	before := term.expect(t, prompt)
	term.press(t, line+"\n")
	return before
}

// exits waits until the command exits with this status, and returns all of its output.
func (term *terminal) exits(t *testing.T, status int) string {
	t.Helper()
	term.await(t, "it exits", term.hasExited)
	output := term.output(t)
	require.Equal(t, status, term.cmd.ProcessState.ExitCode(), output)
	return output
}

// interrupt presses Ctrl-C, and returns all of the command's output.
func (term *terminal) interrupt(t *testing.T) string {
	t.Helper()
	term.press(t, "\x03")
	return term.exits(t, 130)
}

// kill ends the command without a chance to clean up.
func (term *terminal) kill(t *testing.T) {
	t.Helper()
	const killedBySignal = -1
	require.NoError(t, syscall.Kill(-term.cmd.Process.Pid, syscall.SIGKILL), term.output(t))
	term.exits(t, killedBySignal)
}
