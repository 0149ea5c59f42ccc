// Package console prints messages, reads answers and shows waits.
package console

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
)

const (
	// ProgressInterval is how often the cause of a wait is read. Most waits end before the first time.
	ProgressInterval = 10 * time.Second
	// reminderInterval is how often an unchanged cause is repeated.
	reminderInterval = time.Minute
	// waitGap is the pause between two polls after which the second one belongs to a new wait.
	waitGap = 5 * time.Second
)

// Console is the user's terminal.
type Console struct {
	in         *bufio.Reader
	Out        io.Writer
	IsTerminal bool

	mu    sync.Mutex // guards out and waits
	waits map[string]waitState
}

type waitState struct {
	polledAt, readAt, shownAt time.Time
	cause                     string
}

// New returns a console. isTerminal says whether a person can answer questions.
func New(in io.Reader, out io.Writer, isTerminal bool) *Console {
	return &Console{in: bufio.NewReader(in), Out: out, IsTerminal: isTerminal, waits: map[string]waitState{}}
}

// Printf prints text as it is.
func (c *Console) Printf(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fmt.Fprintf(c.Out, format, args...)
}

// Say prints one line.
func (c *Console) Say(format string, args ...any) { c.Printf(format+"\n", args...) }

// Warn prints one line as a warning.
func (c *Console) Warn(format string, args ...any) { c.Say("Warning: "+format, args...) }

// ShowWait reports what a long wait for subject is waiting for. It calls cause only from time to time,
// because that may read a log. Only one goroutine may wait for a subject.
func (c *Console) ShowWait(ctx context.Context, subject string, cause func() string) {
	now := time.Now()
	c.mu.Lock()
	state := c.waits[subject]
	c.mu.Unlock()
	if now.Sub(state.polledAt) > waitGap {
		state = waitState{readAt: now}
	}
	if now.Sub(state.readAt) >= ProgressInterval {
		state.readAt = now
		text := cause()
		if ctx.Err() != nil { // The text may rest on requests that were interrupted.
			return
		}
		if text != state.cause || now.Sub(state.shownAt) >= reminderInterval {
			c.Say("  waiting for %s: %s", subject, text)
			state.cause = text
			state.shownAt = now
		}
	}
	state.polledAt = time.Now()
	c.mu.Lock()
	c.waits[subject] = state
	c.mu.Unlock()
}

// Ask returns the user's answer, which is "" at the end of the input.
func (c *Console) Ask(ctx context.Context, prompt string) (string, error) {
	c.Printf("%s: ", prompt)
	answer := make(chan string, 1)
	go func() {
		line, _ := c.in.ReadString('\n')
		answer <- strings.TrimSpace(line)
	}()
	select {
	case line := <-answer:
		if !c.IsTerminal { // A terminal has echoed the newline.
			c.Say("")
		}
		return line, nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
