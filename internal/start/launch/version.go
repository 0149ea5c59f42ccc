package launch

import (
	"context"
	"os/exec"
	"regexp"
	"slices"
	"time"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

const (
	// versionTime is the time limit for etcd --version.
	versionTime = 10 * time.Second
	// versionOnly keeps etcd from opening its data if a wrapper script drops --version. etcd prints
	// its version before it reads its variables, and it exits on an invalid one.
	versionOnly = "ETCD_HEARTBEAT_INTERVAL=version-only"
)

// Version runs etcd --version. If that prints no version, it logs a warning and returns "".
func (p Program) Version(ctx context.Context) string {
	limited, cancel := context.WithTimeout(ctx, versionTime)
	defer cancel()
	cmd := exec.CommandContext(limited, p.Path, "--version")
	cmd.Env = slices.Concat(withoutCredentials(p.Environ), []string{versionOnly})
	cmd.WaitDelay = 100 * time.Millisecond // A wrapper's child may keep the output open.
	cancelAsGroup(cmd)
	out, err := cmd.Output()
	version := versionIn(string(out))
	if version == "" && ctx.Err() == nil {
		warning := exit.Message{
			Msg:  p.Path + " does not print its version",
			Note: "The checks that depend on etcd's version are skipped.",
		}
		if cmd.Process != nil { // The program was started.
			warning.Hints = []string{"if it is a wrapper, let it pass --version to etcd"}
		} else {
			warning.Msg = "cannot run " + p.Path + " to ask for its version"
		}
		if err != nil {
			warning.Details = []string{exit.Detail("error", err.Error())}
		}
		warning.Warn(p.Log)
	}
	return version
}

// versionIn finds the version in the output of etcd --version.
func versionIn(text string) string {
	m := regexp.MustCompile(`(?m)^etcd Version: (3\.\d+\.\S+)`).FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	return m[1]
}
