package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/fixcmd"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/ops/locate"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/report/retry"
)

// findPause is the pause between two searches for a cluster that does not answer.
const findPause = 250 * time.Millisecond

// membersConfig has the settings of a command for a running cluster.
type membersConfig struct {
	target   locate.Target // without its Access, which is that of commands
	commands fixcmd.Commands
	timeout  time.Duration
}

// briefly is how long a command that does not wait for the cluster still lets it answer.
func (cfg membersConfig) briefly() time.Duration {
	if cfg.timeout == 0 {
		return etcdclient.CallTime
	}
	return min(etcdclient.CallTime, cfg.timeout/2)
}

func (a *app) membersConfig(c *cli.Context) (membersConfig, error) {
	cfg := membersConfig{timeout: c.Duration("timeout")}
	cfg.target = locate.Target{
		Endpoints: endpoints(c), Log: a.log,
		Inherited: len(endpoints(c)) > 0 && !a.onCommandLine("endpoints") && a.lookupEnv("ETCDINIT_ENDPOINTS") == "",
	}
	if len(endpoints(c)) == 0 || c.String("discovery") != "" || (c.Int("size") != 0 && a.onMember(c)) {
		node, err := a.nodeConfig(c)
		if err != nil {
			return cfg, err
		}
		cfg.commands = node.Commands
		cfg.target.Node = node.Etcd
		switch {
		case node.Discovery.FromInitialCluster():
		case a.onHost && node.Discovery.Size == 0 && strings.HasPrefix(node.Discovery.Source, "srv:"):
			a.log.Warn("the size of the cluster is unknown, so discovery is not asked; set ETCDINIT_SIZE in " + hostEnvFile + ", or --size")
		default:
			cfg.target.Finder = &peerset.Finder{Options: node.Discovery, Etcd: node.Etcd, Log: a.log, OnWait: a.progress.Show}
		}
	} else {
		if cfg.timeout < 0 {
			return cfg, usage(fmt.Errorf("--timeout %s is negative; 0 = no limit", cfg.timeout))
		}
		etcd, err := a.clientConfig(c)
		if err != nil {
			return cfg, err
		}
		cfg.commands = fixcmd.Commands{Etcd: etcd, Pod: a.pod()}
		if a.onMember(c) {
			cfg.target.Node = etcd
		}
	}
	var err error
	cfg.commands.Access, err = a.access(c.Context, c, cfg.commands.Etcd)
	if err != nil {
		return cfg, usage(err)
	}
	return cfg, nil
}

// onMember reports whether a member's configuration or data directory is given.
func (a *app) onMember(c *cli.Context) bool {
	return cmp.Or(c.String("config-file"), c.String("data-dir"), a.lookupEnv("ETCD_CONFIG_FILE"), a.lookupEnv("ETCD_DATA_DIR")) != ""
}

// clientConfig reads etcd's configuration on a host that need not be a member. Its DataDir is ""
// if none is given.
func (a *app) clientConfig(c *cli.Context) (*etcdconf.Config, error) {
	if a.onMember(c) {
		return a.etcdConfig(c, nil)
	}
	etcd, err := a.etcdConfig(c, []string{"etcd", "--data-dir=unused"}) // etcdconf requires one
	if err == nil {
		etcd.DataDir, a.dataDir = "", ""
	}
	return etcd, err
}

// discoverCluster asks discovery once. It leaves half of the timeout for the cluster.
func (a *app) discoverCluster(ctx context.Context, cfg membersConfig) locate.Cluster {
	ctx, cancel := sleep.WithTimeout(ctx, cfg.timeout/2)
	defer cancel()
	defer a.showIfSlow(ctx, "discovery")()
	cfg.target.Access = cfg.commands.Access
	return cfg.target.Discover(ctx)
}

// clusterSearch returns a function that asks discovery, for a command that can do without it. Only a
// wrong setting of discovery is an error. Another failure is a warning, which is logged once.
func (a *app) clusterSearch(cfg membersConfig) func(context.Context) (locate.Cluster, error) {
	warned := false
	return func(ctx context.Context) (locate.Cluster, error) {
		at := a.discoverCluster(ctx, cfg)
		if exit.Of(at.DiscoveryErr) == exit.Config {
			return at, at.DiscoveryErr
		}
		if at.DiscoveryErr != nil && len(at.Endpoints) == 0 && !warned && !sleep.Over(ctx) {
			warned = true
			exit.Message{
				Msg:     "discovery failed, so only the etcd on this host is asked for the members",
				Details: []string{exit.Detail("error", exit.Describe(at.DiscoveryErr).Msg)},
			}.Warn(a.log)
		}
		return at, nil
	}
}

// clusterFinder returns a function that looks for the cluster once, for a command that repeats its
// rounds itself. It may go on after an error for which isRequestError is true.
func (a *app) clusterFinder(cfg membersConfig) func(context.Context) (locate.Cluster, error) {
	search := a.clusterSearch(cfg)
	return func(ctx context.Context) (locate.Cluster, error) {
		at, err := search(ctx)
		if err != nil {
			return at, err
		}
		return at.Find(ctx)
	}
}

// findCluster waits for the cluster until ctx ends, or only briefly for a dry run. delayed is the
// command's reason for a cluster that does not answer.
func (a *app) findCluster(ctx context.Context, cfg membersConfig, dryRun bool, delayed exit.Reason) (locate.Cluster, error) {
	at, err := a.clusterSearch(cfg)(ctx)
	if err != nil {
		return at, err
	}
	var limit time.Duration
	if dryRun {
		limit = cfg.briefly()
	}
	at, err = a.awaitCluster(ctx, at, limit)
	switch {
	case !isRequestError(err):
		return at, err
	case etcdclient.ReasonOf(err) == etcdclient.Denied:
		return at, etcdclient.AccessDenied(at.Endpoints, err)
	}
	return at, &exit.Error{
		Status: exit.Disagree, Reason: delayed, Msg: "cannot ask the cluster",
		Details: []string{exit.Detail("error", err.Error())}, Note: "Nothing was changed.",
		Hints: []string{
			"run etcdinit members to check the endpoints and the quorum", "if the members serve clients at other URLs, set --endpoints",
		},
	}
}

// awaitCluster repeats Find while the cluster does not answer. With a limit of 0, it does so until ctx ends.
func (a *app) awaitCluster(ctx context.Context, start locate.Cluster, limit time.Duration) (found locate.Cluster, _ error) {
	waiting, cancel := sleep.WithTimeout(ctx, limit)
	defer cancel()
	loop := retry.Loop{For: "the cluster", Doing: "looking for the cluster", Pause: findPause, OnWait: a.progress.Show}
	err := loop.Run(waiting, func() (done bool, err error) {
		found, err = start.Find(ctx)
		return !isRequestError(err) || etcdclient.ReasonOf(err) == etcdclient.Denied, err
	})
	return found, err
}

// isRequestError reports whether a cluster was not found because it does not answer or refuses the credentials.
func isRequestError(err error) bool {
	_, failed := errors.AsType[*etcdclient.Error](err)
	return failed && exit.Refusal(err) == nil
}

// showIfSlow shows a wait unless end is called within a second, so that a quick answer logs nothing.
func (a *app) showIfSlow(ctx context.Context, what string) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var showing sync.WaitGroup
	showing.Go(func() {
		if sleep.For(ctx, time.Second) == nil {
			a.progress.Show(progress.Wait{For: what, Cause: "no answer yet"}.Within(ctx, 0))
		}
	})
	return func() {
		cancel()
		showing.Wait()
		a.progress.Clear()
	}
}
