package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/etcdinit/etcdinit/internal/app/systemd"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// Values of --feed.
const (
	feedAuto = "auto"
	feedOff  = "off"
)

// readJoin reads what an empty disk does if its cluster is running.
func (o *startOptions) readJoin(cfg *agent.Config) error {
	cfg.IfRunning = decision.IfRunning(cmp.Or(o.ifRunning, string(decision.Refuse)))
	cfg.ReplaceAfter = o.replaceAfter
	var errs []error
	switch cfg.IfRunning {
	case decision.Refuse, decision.Join, decision.Replace:
	default:
		errs = append(errs, fmt.Errorf("--if-running %q is not refuse, join or replace", cfg.IfRunning))
	}
	switch o.feed {
	case "", feedAuto:
	case feedOff:
		cfg.NoCopy = true
	default:
		errs = append(errs, fmt.Errorf("--feed %q is not auto or off", o.feed))
	}
	if cfg.ReplaceAfter < 0 {
		errs = append(errs, fmt.Errorf("--replace-after %s is negative", cfg.ReplaceAfter))
	}
	return errors.Join(errs...)
}

// prepareJoin sets cfg.Connect and cfg.Denial, and returns the check that must pass before their use. The check
// reads the password, which may be delivered after the run has started.
func (a *app) prepareJoin(o *accessOptions, cfg *agent.Config) func(context.Context) error {
	var access *etcdclient.Access
	cfg.Connect = func(endpoints []string, dial etcdclient.DialFunc) (etcdclient.Cluster, error) {
		return access.Connect(endpoints, dial)
	}
	etcd := cfg.Etcd
	cfg.Denial = func() string { return access.Denial(etcd) }
	replaces := cfg.IfRunning == decision.Replace
	timeout := cfg.Timeout
	replaceAfter := cfg.ReplaceAfter
	return func(ctx context.Context) error {
		if replaces && timeout > 0 && timeout <= replaceAfter {
			return usageWithHints(fmt.Sprintf("--timeout %s ends before --replace-after %s has passed", timeout, replaceAfter),
				"raise --timeout or set it to 0 (no limit); otherwise no member is ever replaced")
		}
		if access == nil {
			read, err := a.access(ctx, o, etcd)
			if err != nil {
				return usage(err)
			}
			access = &read
		}
		if replaces {
			return systemd.Current(a.lookupEnv).CheckStartTimeout(ctx, replaceAfter)
		}
		return nil
	}
}
