// Package setup applies defaults to the startup settings, validates them, and turns them into an
// agent.Config. It is shared by the command line and package etcdinit. It does not read flags or
// environment variables, but its errors refer to each setting by its flag.
package setup

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// DefaultReplaceAfter is the default of --replace-after.
const DefaultReplaceAfter = 5 * time.Minute

// CheckTimeout refuses a negative timeout.
func CheckTimeout(timeout time.Duration) error {
	if timeout < 0 {
		return fmt.Errorf("--timeout %s is negative; 0 means no limit", timeout)
	}
	return nil
}

// SetIfRunning sets what an empty disk does if its cluster is running. The default action is to refuse.
func SetIfRunning(cfg *agent.Config, action string, replaceAfter time.Duration) error {
	cfg.IfRunning = decision.IfRunning(cmp.Or(action, string(decision.Refuse)))
	cfg.ReplaceAfter = replaceAfter
	var errs []error
	switch cfg.IfRunning {
	case decision.Refuse, decision.Join, decision.Replace:
	default:
		errs = append(errs, fmt.Errorf("--if-running %q is not refuse, join or replace", cfg.IfRunning))
	}
	if replaceAfter < 0 {
		errs = append(errs, fmt.Errorf("--replace-after %s is negative", replaceAfter))
	}
	return errors.Join(errs...)
}

// CheckReplaceTime refuses a timeout that ends before a member can be replaced.
func CheckReplaceTime(cfg *agent.Config) error {
	if cfg.IfRunning == decision.Replace && cfg.Timeout > 0 && cfg.Timeout <= cfg.ReplaceAfter {
		return exit.UsageWithHints(fmt.Sprintf("--timeout %s ends before --replace-after %s has passed", cfg.Timeout, cfg.ReplaceAfter),
			"raise --timeout or set it to 0 (no limit); otherwise no member is ever replaced")
	}
	return nil
}

// ClientAccess returns how etcd's own settings allow this node to reach the cluster's client ports.
func ClientAccess(etcd *etcdconf.Config) etcdclient.Access {
	access := etcdclient.AccessOf(etcd.ClientTLS, etcd.ClientListeners())
	access.MetricsListeners = etcd.MetricsListeners()
	return access
}

// SetAccess makes the agent connect to a running cluster with access. The agent reads it only after
// cfg.CheckSeeding has passed, so that check may still complete it.
func SetAccess(cfg *agent.Config, access *etcdclient.Access) {
	etcd := cfg.Etcd
	cfg.Connect = func(endpoints []string, dial etcdclient.DialFunc) (etcdclient.Cluster, error) {
		return access.Connect(endpoints, dial)
	}
	cfg.PredictDenial = func() etcdclient.Denial { return access.Denial(etcd) }
}

// CheckLaunch refuses a configuration with which this etcd would not start, before any wait and before
// the cluster is changed. command and environ are etcd's, or nil if this run does not start it.
func CheckLaunch(cfg *agent.Config, command, environ []string) error {
	launch := etcdconf.Launch{Command: command, Environ: environ, ConfigOut: cfg.Handoff.ConfigOut != "", VersionTyped: cfg.VersionTyped}
	warnings, err := cfg.Etcd.CheckVersion(cfg.EtcdVersion, launch)
	cfg.Etcd.Warnings = append(cfg.Etcd.Warnings, warnings...)
	return err
}
