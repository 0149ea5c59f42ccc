// Package systemd finds the unit that this process runs in, and checks its settings.
package systemd

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/base/shell"
	"github.com/etcdinit/etcdinit/internal/etcd/fixcmd"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// Service is the service that this process belongs to. It is the zero value outside of systemd.
type Service struct {
	Unit string
	// Notifies is set if systemd accepts this process's requests for more time.
	Notifies bool
}

// Current returns the service of this process.
func Current(getenv func(string) string) Service {
	if getenv("INVOCATION_ID") == "" {
		return Service{}
	}
	text, _ := os.ReadFile("/proc/self/cgroup") // without it, the unit is unknown
	return Service{Unit: unitOf(string(text)), Notifies: getenv("NOTIFY_SOCKET") != ""}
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

// CheckStartTimeout refuses a unit that systemd stops before a lost disk is replaced: each start would
// wait in vain.
func (s Service) CheckStartTimeout(ctx context.Context, replaceAfter time.Duration) error {
	unit := s.Unit
	if unit == "" || s.Notifies {
		return nil
	}
	limit := startLimit(ctx, unit)
	if limit == 0 || limit > replaceAfter {
		return nil
	}
	dir := "/etc/systemd/system/" + unit + ".d"
	return &exit.Error{
		Status: exit.Config, Reason: exit.ReasonUsage,
		Msg: "systemd's start timeout ends before --replace-after, so no member would ever be replaced",
		Details: []string{
			exit.Detail("unit", unit), exit.Detail("TimeoutStartSec", limit.String()), exit.Detail("--replace-after", replaceAfter.String()),
		},
		Hints: []string{"remove the start timeout:"},
		Commands: []string{
			"mkdir -p " + shell.Word(dir),
			`printf '[Service]\nTimeoutStartSec=infinity\n' >` + shell.Word(dir+"/timeout.conf"),
			"systemctl daemon-reload",
			fixcmd.RestartNoBlock(unit),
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
