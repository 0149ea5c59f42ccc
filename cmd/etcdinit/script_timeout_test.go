package main

import (
	"crypto/rand"
	"errors"
	"io"
	"log"
	"net"
	"os"
	"regexp"
	"time"

	"golang.org/x/term"

	"github.com/etcdinit/etcdinit/internal/app"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/testkit/deadline"
)

// waitLimit is how long a script's command may take to reach the expected wait.
const waitLimit = 2 * time.Minute

// timeoutAt is the scripts' program "timeout-at PATTERN etcdinit ARGUMENT...". It runs etcdinit, and lets its
// timeout pass as soon as it logs a wait that matches the pattern. It exits with 1 if there is no such wait.
func timeoutAt() {
	watcher := &waitWatcher{pattern: regexp.MustCompile(os.Args[1]), timeout: deadline.New()}
	fail := func() { log.Fatalf("timeout-at: no wait matches %q", watcher.pattern) }
	time.AfterFunc(waitLimit, fail)
	stderr := io.MultiWriter(os.Stderr, watcher)
	if term.IsTerminal(int(os.Stderr.Fd())) { // The program recognises a terminal only if it gets the file itself.
		stderr = os.Stderr
		copySystemdStatus(watcher)
	}
	status := app.Run(watcher.timeout, os.Args[2:], app.IO{
		Out: os.Stdout, Err: stderr, Environ: os.Environ(), Setenv: os.Setenv, ConfigDir: scriptConfigDir, Version: version,
	})
	if watcher.timeout.Err() == nil {
		fail()
	}
	os.Exit(int(status))
}

// copySystemdStatus sends the status lines of this process to a writer.
func copySystemdStatus(to io.Writer) {
	name := "@" + rand.Text()
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name})
	if err = errors.Join(err, os.Setenv("NOTIFY_SOCKET", name)); err != nil {
		log.Fatal(err)
	}
	go func() { _, _ = io.Copy(to, socket) }() // It ends with the process.
}

// waitEntry matches the log entry of a wait or of a retry.
var waitEntry = regexp.MustCompile(`waiting: |; retrying|asking for the snapshot again`)

// waitWatcher reads log entries, and expires the timeout at the expected wait.
type waitWatcher struct {
	pattern *regexp.Regexp
	timeout *deadline.Context
}

func (w *waitWatcher) Write(entry []byte) (int, error) {
	if waitEntry.Match(entry) && w.pattern.Match(entry) {
		w.timeout.Expire(sleep.TimeoutError{After: waitLimit})
	}
	return len(entry), nil
}
