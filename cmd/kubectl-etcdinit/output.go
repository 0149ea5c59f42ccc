package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
)

// exitStatus is the exit status of etcdinit.
type exitStatus int32

const (
	statusConfig      exitStatus = 20
	statusWriteFailed exitStatus = 31
	statusInUse       exitStatus = 32
	statusDisagree    exitStatus = 34
	statusUnsafe      exitStatus = 42
	statusDamaged     exitStatus = 44
)

func (s exitStatus) isRetryable() bool { return s >= 30 && s <= 34 }

// needsHuman reports whether the kubelet's retries will fail in the same way.
func (s exitStatus) needsHuman() bool { return s == statusConfig || s >= 40 && s <= 45 }

const (
	// wholeLogLines is more than any command of etcdinit prints, apart from a long wait.
	wholeLogLines  int64 = 10_000
	recentLogLines int64 = 50
)

// output is the log of a container, which mixes its standard output with its standard error.
type output struct {
	status  exitStatus // 0 while the container is running
	text    string     // all lines but the entries
	entries []logEntry
}

// logEntry is one line of etcdinit's JSON log.
type logEntry struct {
	Level   string
	Msg     string
	Error   string
	Reason  string
	Details []string
	Hints   []string
}

// readOutput reads the end of a container's log. Termination messages are no substitute, because the kubelet
// truncates them in a pod with many containers.
func (c *cluster) readOutput(ctx context.Context, p *core.Pod, container string, lines int64) (output, error) {
	log, err := c.podClient().GetLogs(p.Name, &core.PodLogOptions{Container: container, TailLines: &lines}).Do(ctx).Raw()
	if err != nil {
		return output{}, fmt.Errorf("cannot read the log of %s: %w", p.Name, err)
	}
	o := parseOutput(string(log))
	if run := lastRun(p, container); run != nil {
		o.status = exitStatus(run.ExitCode)
	}
	return o, nil
}

func parseOutput(log string) output {
	var o output
	var text strings.Builder
	for line := range strings.Lines(log) {
		var entry logEntry
		if json.Unmarshal([]byte(line), &entry) == nil && entry.Msg != "" {
			o.entries = append(o.entries, entry)
		} else {
			text.WriteString(line)
		}
	}
	o.text = text.String()
	return o
}

// decode reads the result that a command has printed for --output=json.
func (o output) decode(result any) error {
	start := strings.LastIndex("\n"+o.text, "\n{")
	if start < 0 {
		return cmp.Or(o.err(), errors.New("etcdinit has printed no result"))
	}
	return json.NewDecoder(strings.NewReader(o.text[start:])).Decode(result)
}

// err returns the error with which etcdinit has exited, or nil.
func (o output) err() error {
	if o.status == 0 {
		return nil
	}
	text := o.lastMessage()
	if len(o.entries) > 0 {
		text = o.entries[len(o.entries)-1].fullText()
	}
	return fmt.Errorf("etcdinit exited with status %d: %s", o.status, text)
}

// lastMessage returns the first line of the latest message. A member's own container may log in the console format.
func (o output) lastMessage() string {
	// A container's status lags behind its log, so it may still seem to be running.
	if endsWithResult := strings.HasSuffix(o.text, "\n}\n"); endsWithResult && o.status == 0 {
		return "etcdinit has printed its result"
	}
	if len(o.entries) > 0 {
		return o.entries[len(o.entries)-1].headline()
	}
	lines := strings.Split(strings.TrimSpace(o.text), "\n")
	for _, line := range slices.Backward(lines) {
		if cause, isError := strings.CutPrefix(line, "etcdinit: "); isError {
			return oneLine(cause)
		}
		if fields := strings.Split(line, "\t"); len(fields) >= 3 { // These are the time, the level and the message.
			return oneLine(fields[2])
		}
	}
	return oneLine(lines[len(lines)-1])
}

// warnings returns the full text of each warning.
func (o output) warnings() (warnings []string) {
	for _, entry := range o.entries {
		if entry.Level == "warn" {
			warnings = append(warnings, entry.fullText())
		}
	}
	return warnings
}

// headline leaves out the hints, because those of a wait suggest a fault although most waits end on their own.
func (e logEntry) headline() string {
	parts := filter([]string{e.Msg, e.Error}, func(part string) bool { return part != "" })
	return oneLine(strings.Join(parts, ": "))
}

func (e logEntry) fullText() string {
	lines := []string{e.headline()}
	for _, detail := range e.Details {
		lines = append(lines, "  "+oneLine(detail))
	}
	for _, hint := range e.Hints {
		lines = append(lines, "  hint: "+oneLine(hint))
	}
	return strings.Join(lines, "\n")
}

// lastMessage returns the latest message in a container's log, or why that is unknown.
func (c *cluster) lastMessage(ctx context.Context, p *core.Pod, container string) string {
	o, err := c.readOutput(ctx, p, container, recentLogLines)
	if err != nil {
		return err.Error()
	}
	return cmp.Or(o.lastMessage(), "its log is empty")
}
