package app

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/repair"
	"github.com/etcdinit/etcdinit/internal/shell"
)

// unit is the systemd unit that this process runs in, or "".
func (a *app) unit() string {
	if a.lookupEnv("INVOCATION_ID") == "" {
		return ""
	}
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return ""
	}
	return unitOf(string(text))
}

// restartOf returns the command that restarts a voter's service, or nil outside of a systemd unit.
func (a *app) restartOf() []string {
	if unit := a.unit(); unit != "" {
		return []string{"systemctl restart " + unit}
	}
	return nil
}

// restartNoBlock restarts a unit without waiting for it. A learner does not report to systemd that
// it is ready, so with Type=notify a plain restart would block the promotion that follows it.
func restartNoBlock(unit string) string { return "systemctl restart --no-block " + shell.Word(unit) }

// unitStart restarts a unit with other settings, without a change to its files.
func unitStart(unit string, settings []setting) repair.Start {
	set, unset := "systemctl set-environment", "systemctl unset-environment"
	for _, s := range settings {
		variable := "ETCDINIT_" + envName(s.name)
		set, unset = set+" "+variable+"="+s.value, unset+" "+variable
	}
	return repair.Start{Run: []string{set + " && " + restartNoBlock(unit)}, Undo: []string{unset}}
}

// unitOf reads a service's unit from /proc/PID/cgroup, for both versions of cgroups.
func unitOf(cgroup string) string {
	for line := range strings.Lines(cgroup) {
		for part := range strings.SplitSeq(strings.TrimSpace(line), "/") {
			if strings.HasSuffix(part, ".service") && !strings.HasPrefix(part, "user@") {
				return part
			}
		}
	}
	return ""
}

// unitTime is the time limit for asking systemd about the unit of this process.
const unitTime = 2 * time.Second

// checkUnit refuses a unit that systemd stops before a lost disk is replaced: each start would
// wait in vain.
func (a *app) checkUnit(ctx context.Context, unit string, replaceAfter time.Duration) error {
	// systemd gives this variable only to a process whose requests for more time it accepts.
	if unit == "" || a.lookupEnv("NOTIFY_SOCKET") != "" {
		return nil
	}
	limit := startLimit(ctx, unit)
	if limit == 0 || limit > replaceAfter {
		return nil
	}
	dir := "/etc/systemd/system/" + unit + ".d"
	return &exit.Error{
		Status: exit.Config, Reason: "usage",
		Msg: "systemd's start timeout ends before --replace-after, so no member would ever be replaced",
		Details: []string{
			exit.Detail("unit", unit), exit.Detail("TimeoutStartSec", limit.String()), exit.Detail("--replace-after", replaceAfter.String()),
		},
		Hints: []string{"remove the start timeout:"},
		Commands: []string{
			"mkdir -p " + shell.Word(dir),
			`printf '[Service]\nTimeoutStartSec=infinity\n' >` + shell.Word(dir+"/timeout.conf"),
			"systemctl daemon-reload",
			restartNoBlock(unit),
		},
	}
}

// startLimit is how long systemd lets the unit start; 0 if there is no limit, if the start is
// over, or if systemd does not report it.
func startLimit(ctx context.Context, unit string) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, unitTime)
	defer cancel()
	out, err := exec.CommandContext(ctx, "systemctl", "show", "--property=SubState,TimeoutStartUSec", unit).Output()
	if err != nil || !strings.Contains(string(out), "SubState=start") { // start-pre, start or start-post
		return 0
	}
	_, text, _ := strings.Cut(string(out), "TimeoutStartUSec=")
	text, _, _ = strings.Cut(text, "\n")
	limit, err := time.ParseDuration(strings.NewReplacer("min", "m", " ", "").Replace(text)) // "1min 30s", "infinity"
	if err != nil {
		return 0
	}
	return limit
}
