package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
)

// exitStatus is the exit status of etcdinit.
type exitStatus int32

const (
	statusConfig      exitStatus = 20
	statusDiscovery   exitStatus = 30
	statusWriteFailed exitStatus = 31
	statusInUse       exitStatus = 32
	statusDisagree    exitStatus = 34
	statusUnsafe      exitStatus = 42
	statusForeign     exitStatus = 43
	statusDamaged     exitStatus = 44
	statusDiverged    exitStatus = 45
)

func (s exitStatus) isRetryable() bool { return s >= 30 && s <= 34 }

// needsHuman reports whether the kubelet's retries will fail in the same way.
func (s exitStatus) needsHuman() bool { return s == statusConfig || s >= 40 && s <= 45 }

// dependsOnOthers reports whether the failure ends as soon as the other members, or another process, are ready.
func (s exitStatus) dependsOnOthers() bool {
	return s == statusDiscovery || s == statusInUse || s == statusDisagree
}

// isCrash reports whether the status is a failure, but none of those that etcdinit reports.
func (s exitStatus) isCrash() bool { return s != 0 && !s.isRetryable() && !s.needsHuman() }

// mayConcernVolume reports whether an empty volume could end the failure.
func (s exitStatus) mayConcernVolume() bool {
	return s == statusWriteFailed || s >= statusUnsafe && s <= statusDiverged
}

const (
	// waitPrefix begins each message in which etcdinit reports a wait.
	waitPrefix = "waiting:"
	// restartAdvice ends a wait of a restore in place. The plugin restarts the members itself.
	restartAdvice = ": restart the other members"
	// usualWait is longer than a DNS cache delays a healthy start. The cause of a shorter wait would read like a fault.
	usualWait = 40 * time.Second
	// recentLogLimit keeps status quick if a node has died unnoticed.
	recentLogLimit = 5 * time.Second

	// wholeLogLines is more than any command of etcdinit prints, apart from a long wait.
	wholeLogLines  int64 = 10_000
	recentLogLines int64 = 50
)

// output is the log of a container, which mixes its standard output with its standard error.
type output struct {
	status  exitStatus // 0 while the container is running
	text    string     // all lines but the entries
	entries []logEntry
	node    string // where the container runs
}

// logEntry is one line of etcdinit's JSON log.
type logEntry struct {
	Level   string
	Msg     string
	Error   string
	Reason  string
	Seen    string // the cause of a wait, followed by hints for a host
	Waited  string // a duration
	Details []string
	Hints   []string
}

// readOutput reads the end of a container's log. Termination messages are no substitute, because the kubelet
// truncates them in a pod with many containers.
func (c *cluster) readOutput(ctx context.Context, p *core.Pod, container string, lines int64) (output, error) {
	if c.stateOf(ctx, p) == podUnreachable {
		return output{}, errors.New(c.describe(ctx, p))
	}
	response := c.podClient().GetLogs(p.Name, &core.PodLogOptions{Container: container, TailLines: &lines}).Do(ctx)
	log, err := response.Raw()
	if err != nil { // Unlike err, the response's error has the server's message.
		return output{}, requestError{fmt.Errorf("cannot read the log of %s: %w", p.Name, response.Error())}
	}
	o := parseOutput(string(log))
	o.node = p.Spec.NodeName
	if run := lastRun(p, container); run != nil {
		o.status = exitStatus(run.ExitCode)
	}
	return o, nil
}

// readRecentOutput reads enough of a log to show what its container is doing.
func (c *cluster) readRecentOutput(ctx context.Context, p *core.Pod, container string) (output, error) {
	ctx, cancel := context.WithTimeout(ctx, recentLogLimit)
	defer cancel()
	return c.readOutput(ctx, p, container, recentLogLines)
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
		return o.entries[len(o.entries)-1].summary(o.status)
	}
	lines := strings.Split(strings.TrimSpace(o.text), "\n")
	for _, line := range slices.Backward(lines) {
		if cause, isError := strings.CutPrefix(line, "etcdinit: "); isError {
			return logEntry{Level: "error", Msg: cause}.summary(o.status)
		}
		if fields := strings.Split(line, "\t"); len(fields) >= 3 { // These are the time, the level, the message and any JSON.
			var entry logEntry
			_ = json.Unmarshal([]byte(fields[len(fields)-1]), &entry)
			entry.Level, entry.Msg = fields[1], fields[2]
			return entry.summary(o.status)
		}
	}
	return oneLine(lines[len(lines)-1])
}

// summary returns the entry's headline, unless the container has not failed and the entry is not about a problem.
func (e logEntry) summary(status exitStatus) string {
	isRoutine := e.Level == "info" && !strings.HasPrefix(e.Msg, waitPrefix)
	if status == 0 && (isRoutine || strings.HasPrefix(e.Msg, "interrupted")) {
		return "in progress"
	}
	return e.headline()
}

// concernsSnapshot reports whether etcdinit has failed because of the snapshot or the backup location.
func (o output) concernsSnapshot() bool {
	return slices.ContainsFunc(o.entries, func(e logEntry) bool {
		return e.Level == "error" && (strings.HasPrefix(e.Reason, "snapshot-") || strings.HasPrefix(e.Reason, "backup-"))
	})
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
	var cause string
	if waited, _ := time.ParseDuration(e.Waited); waited > usualWait {
		cause, _, _ = strings.Cut(e.Seen, "; hint:")
	}
	parts := filter([]string{strings.TrimSuffix(e.Msg, restartAdvice), cause, e.Error}, func(part string) bool { return part != "" })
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
	o, err := c.readRecentOutput(ctx, p, container)
	if err != nil {
		return oneLine(err.Error())
	}
	return cmp.Or(o.lastMessage(), "its log is empty")
}
