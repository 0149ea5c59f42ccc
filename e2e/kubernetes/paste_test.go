//go:build kubernetes

package kubernetes

import (
	"context"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// failureWord begins the message of a block that refuses or fails.
const failureWord = "FAILED"

// shell is the command line of a reader's shell, which continues after an error.
type shell string

const (
	bash shell = "bash -s"
	// An interactive zsh takes # for a command, and does not split variables into words.
	zsh shell = "zsh -f -i -s +o promptsp +o promptcr"
)

// paste returns everything that the commands print, and the last one's error.
func (s shell) paste(t *testing.T, commands string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	words := strings.Fields(string(s))
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	_, cmd.Dir = work(t)
	cmd.Env = append(cmd.Environ(), pathVariable(t), "PS1=", "PS2=")
	cmd.Stdin = strings.NewReader(commands + "\nexit\n")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // zsh must not read from the developer's terminal.
	cmd.WaitDelay = 5 * time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// succeeds pastes commands that must work, and returns their output.
func (s shell) succeeds(t *testing.T, commands string) string {
	t.Helper()
	out, err := s.paste(t, commands)
	require.NoError(t, err, out)
	require.NotContains(t, out, failureWord)
	return out
}

// refuses pastes commands that must fail with the message, and leave the namespace's claims and members alone.
func (s shell) refuses(t *testing.T, ns, commands, message string) {
	t.Helper()
	claimsBefore := claims(t, ns)
	podsBefore := pods(t, ns)
	out, err := s.paste(t, commands)
	require.Error(t, err, out)
	require.Contains(t, out, message)
	require.Equal(t, claimsBefore, claims(t, ns))
	for name := range podsBefore {
		untouched(t, ns, podsBefore, name)
	}
}

// claims describes a namespace's claims. The text changes if one is replaced or becomes Terminating.
func claims(t *testing.T, ns string) string {
	t.Helper()
	const columns = "NAME:.metadata.name,UID:.metadata.uid,DELETED:.metadata.deletionTimestamp"
	return must(t, "kubectl -n %s get pvc -o custom-columns=%s", ns, columns)
}
