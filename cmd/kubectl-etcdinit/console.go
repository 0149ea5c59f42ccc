package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
)

const (
	// progressInterval is how often the cause of a wait is read. Most waits end before the first time.
	progressInterval = 10 * time.Second
	// reminderInterval is how often an unchanged cause is repeated.
	reminderInterval = time.Minute
	// waitGap is the pause between two polls after which the second one belongs to a new wait.
	waitGap = 5 * time.Second
)

// console is the user's terminal.
type console struct {
	in         *bufio.Reader
	out        io.Writer
	isTerminal bool

	mu    sync.Mutex // guards out and waits
	waits map[string]waitState
}

type waitState struct {
	polledAt, readAt, shownAt time.Time
	cause                     string
}

func newConsole(in io.Reader, out io.Writer, isTerminal bool) *console {
	return &console{in: bufio.NewReader(in), out: out, isTerminal: isTerminal, waits: map[string]waitState{}}
}

func (c *console) printf(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fmt.Fprintf(c.out, format, args...)
}

// say prints one line.
func (c *console) say(format string, args ...any) { c.printf(format+"\n", args...) }

func (c *console) warn(format string, args ...any) { c.say("Warning: "+format, args...) }

// showWait reports what a long wait for subject is waiting for. It calls cause only from time to time,
// because that may read a log. Only one goroutine may wait for a subject.
func (c *console) showWait(subject string, cause func() string) {
	now := time.Now()
	c.mu.Lock()
	state := c.waits[subject]
	c.mu.Unlock()
	if now.Sub(state.polledAt) > waitGap {
		state = waitState{readAt: now}
	}
	if now.Sub(state.readAt) >= progressInterval {
		state.readAt = now
		if text := cause(); text != state.cause || now.Sub(state.shownAt) >= reminderInterval {
			c.say("  waiting for %s: %s", subject, text)
			state.cause = text
			state.shownAt = now
		}
	}
	state.polledAt = time.Now()
	c.mu.Lock()
	c.waits[subject] = state
	c.mu.Unlock()
}

// ask returns the user's answer, which is "" at the end of the input.
func (c *console) ask(ctx context.Context, prompt string) (string, error) {
	c.printf("%s: ", prompt)
	answer := make(chan string, 1)
	go func() {
		line, _ := c.in.ReadString('\n')
		answer <- strings.TrimSpace(line)
	}()
	select {
	case line := <-answer:
		if !c.isTerminal { // A terminal has echoed the newline.
			c.say("")
		}
		return line, nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// withHints returns an error in etcdinit's format: the cause, and then what to do.
func withHints(cause string, hints ...string) error {
	if len(hints) == 0 {
		return errors.New(cause)
	}
	return errors.New(cause + "\n\nhint: " + strings.Join(hints, "\nhint: "))
}

// firstLine returns an error's cause, without its evidence and hints.
func firstLine(err error) string {
	cause, _, _ := strings.Cut(err.Error(), "\n")
	return cause
}
