package main

import (
	"log"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// maxProblems keeps the report to one readable line.
const maxProblems = 3

// problemLog is a log destination that keeps only the lines that report a problem.
//
// A provider logs about 20 lines per call, which would bury etcdinit's own messages. The log cannot
// simply be discarded, because some failures appear nowhere else: an invalid AWS configuration, an
// instance that was skipped because it has no address, or an mDNS socket that could not be opened.
type problemLog struct {
	mu    sync.Mutex // A provider keeps running after the deadline.
	lines []string
}

// capture returns a logger that writes to l. It is the standard logger, because several providers
// use that one regardless of which logger they are passed.
//
//nolint:forbidigo // go-discover uses package log
func (l *problemLog) capture() *log.Logger {
	logger := log.Default()
	logger.SetFlags(0)
	logger.SetOutput(l)
	return logger
}

// Write receives one log entry. go-discover logs several failures at the levels INFO and DEBUG, so
// those are recognized by their text.
func (l *problemLog) Write(entry []byte) (int, error) {
	problem := regexp.MustCompile(`^\[(WARN|ERR|ERROR)\]|unable to load| [1-9]\d* Failures|[Tt]ype \S+ is not supported|` +
		`ha[sd] no (private|public|marked)|address is empty`)
	if !problem.Match(entry) {
		return len(entry), nil
	}
	line := strings.Join(strings.Fields(string(entry)), " ")
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.lines) < maxProblems && !slices.Contains(l.lines, line) {
		l.lines = append(l.lines, line)
	}
	return len(entry), nil
}

// suffix returns the problems as the end of a message, or "" if there are none.
func (l *problemLog) suffix() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.lines) == 0 {
		return ""
	}
	return "; it logged: " + strings.Join(l.lines, "; ")
}
