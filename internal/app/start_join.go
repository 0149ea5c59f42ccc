package app

import (
	"context"
	"errors"
	"fmt"

	"github.com/etcdinit/etcdinit/internal/app/systemd"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/setup"
)

// Values of --feed.
const (
	feedAuto = "auto"
	feedOff  = "off"
)

// readJoin reads what an empty disk does if its cluster is running.
func (o *startOptions) readJoin(cfg *agent.Config) error {
	err := setup.SetIfRunning(cfg, o.ifRunning, o.replaceAfter)
	switch o.feed {
	case "", feedAuto:
	case feedOff:
		cfg.NoDatabaseCopy = true
	default:
		err = errors.Join(err, fmt.Errorf("--feed %q is not auto or off", o.feed))
	}
	return err
}

// prepareJoin sets cfg.Connect and cfg.PredictDenial, and returns the check that must pass before
// their use. The check reads the password, which may be delivered after the run has started.
func (a *app) prepareJoin(cfg *agent.Config) func(context.Context) error {
	var access etcdclient.Access
	setup.SetAccess(cfg, &access)
	etcd := cfg.Etcd
	replaces := cfg.IfRunning == decision.Replace
	replaceAfter := cfg.ReplaceAfter
	timeErr := setup.CheckReplaceTime(cfg)
	known := false
	return func(ctx context.Context) error {
		if timeErr != nil {
			return timeErr
		}
		if !known {
			read, err := a.readAccess(ctx, etcd)
			if err != nil {
				return exit.Usage(err)
			}
			access = read
			known = true
		}
		if replaces {
			return systemd.Current(a.lookupEnv).CheckStartTimeout(ctx, replaceAfter)
		}
		return nil
	}
}
