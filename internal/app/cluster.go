package app

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
	"github.com/etcdinit/etcdinit/internal/start/setup"
)

// findPause is the pause between two searches for a cluster that does not answer.
const findPause = 250 * time.Millisecond

// clusterFlags returns the flags of a command for a running cluster. timeout is the default of --timeout.
func (o *nodeOptions) clusterFlags(timeout time.Duration) []cli.Flag {
	const endpoints = "client `URL`s to ask instead of the discovered ones; with these, discovery is optional"
	return slices.Concat(etcdFlags(), o.discovery.flags(timeout), o.access.flags(endpoints), []cli.Flag{outputFlag()})
}

// clusterConfig has the settings of a command for a running cluster.
type clusterConfig struct {
	target   locate.Target // Its Access is not set here. It is taken from commands.
	commands fixcmd.Commands
	timeout  time.Duration
}

// briefly is how long a command that does not wait for the cluster still lets it answer.
func (cfg clusterConfig) briefly() time.Duration {
	if cfg.timeout == 0 {
		return etcdclient.CallTime
	}
	return min(etcdclient.CallTime, cfg.timeout/2)
}

// clusterConfig reads the settings of a command that needs a client connection and nothing else.
func (a *app) clusterConfig(c *cli.Context, o *nodeOptions) (clusterConfig, error) {
	cfg := clusterConfig{timeout: o.discovery.timeout}
	if cfg.timeout < 0 {
		return cfg, usage(fmt.Errorf("--timeout %s is negative; 0 means no limit", cfg.timeout))
	}
	given := len(o.access.endpoints()) > 0
	inherited := given && !a.onCommandLine("endpoints") && a.lookupEnv("ETCDINIT_ENDPOINTS") == ""
	etcd, err := a.clientConfig(c, given && !inherited)
	if err != nil {
		return cfg, err
	}
	cfg.target = locate.Target{Endpoints: o.access.endpoints(), Log: a.log}
	if inherited {
		cfg.target.InheritedFrom = "ETCDCTL_ENDPOINTS"
	}
	cfg.commands = fixcmd.Commands{Etcd: etcd, Pod: a.pod()}
	// Without any setting, etcd's defaults describe this node. A discovery source or endpoints alone
	// may name a cluster that the etcd on this host does not belong to.
	hasSource := o.discovery.hasSource(etcd)
	fromSRV := !given && !hasSource && a.lookupEnv(etcdctlSRV) != ""
	if describesMember(etcd) || (!given && !hasSource && !fromSRV) {
		cfg.target.Node = etcd
	}
	cfg.target.PreferTLS, err = a.readEtcdctl(&o.access, fromSRV || (!given && repeatsEtcdsSRV(a.lookupEnv, etcd)))
	if err != nil {
		return cfg, err
	}
	// With endpoints, etcd's own discovery-srv is used only on a member, and only if the size is known.
	useSRV := !given || (o.discovery.size != 0 && describesMember(etcd))
	if o.discovery.source != "" || (etcd.DiscoverySRV != "" && useSRV) {
		cfg.target.Finder, err = a.clusterDiscovery(c, o, etcd)
		if err != nil {
			return cfg, err
		}
	}
	cfg.commands.Access, err = a.access(c.Context, &o.access, etcd)
	if err != nil {
		return cfg, usage(err)
	}
	if fromSRV {
		err = a.useEtcdctlSRV(c.Context, &cfg, &o.discovery, etcd)
	}
	return cfg, err
}

// describesMember reports whether a configuration is about an etcd on this host.
func describesMember(etcd *etcdconf.Config) bool {
	return etcd.File != "" || etcd.DataDir != "" || len(etcd.ListenClientURLs) > 0 || len(etcd.AdvertiseClients) > 0
}

// clientConfig reads etcd's configuration on a host that need not be a member. A mistake in etcd's
// settings is only a warning. So is a file that cannot be read, if it is optional. DataDir is "" if
// neither a name nor a data directory is given.
func (a *app) clientConfig(c *cli.Context, optional bool) (*etcdconf.Config, error) {
	// A misspelt variable of this program may be the endpoints or the key for encryption.
	for _, objection := range a.checkVariables(c) {
		if objection.LosesOwnSetting() {
			return nil, objection.Err
		}
	}
	etcd, err := a.readEtcd(c, nil)
	if err != nil && optional {
		m := exit.Describe(err)
		m.Note = "Only the given endpoints and credentials are used."
		m.Warn(a.log)
		return &etcdconf.Config{}, nil
	}
	if err != nil {
		return nil, &exit.Error{Status: exit.Of(err), Err: err, Hints: []string{"to do without etcd's configuration, set --endpoints"}}
	}
	if etcd.Nameless() {
		etcd.AcceptNameless()
		etcd.DataDir = ""
		a.dataDir = ""
	}
	// An objection that would stop etcd says little here: a client is often given only a part of the settings.
	for i := range etcd.Objections {
		etcd.Objections[i].Severity = min(etcd.Objections[i].Severity, etcdconf.Misleading)
	}
	a.warnOfObjections(etcd)
	return etcd, nil
}

// clusterDiscovery returns the finder for a discovery source. It is nil if the source needs a size that
// is not set, and the cluster can be found through a member or the endpoints instead.
func (a *app) clusterDiscovery(c *cli.Context, o *nodeOptions, etcd *etcdconf.Config) (*peerset.Finder, error) {
	node, err := a.readNode(c, o, etcd, etcdStart{})
	if err != nil {
		return nil, err
	}
	node.Discovery.NoMember = !describesMember(etcd)
	finder := &peerset.Finder{Options: node.Discovery, Etcd: etcd, Log: a.log, OnWait: a.progress.Show}
	hasOtherWay := describesMember(etcd) || len(o.access.endpoints()) > 0
	if hasOtherWay && finder.LacksSize() {
		a.log.Warn("the size of the cluster is unknown, so discovery is not asked; set ETCDINIT_SIZE in " + hostEnvFile + ", or --size")
		return nil, nil
	}
	if err := setup.CheckSize(node); err != nil {
		return nil, &exit.Error{Status: exit.Config, Err: err, Hints: []string{"to skip discovery, set --endpoints"}}
	}
	return finder, nil
}

// discoverCluster asks discovery once. It leaves half of the timeout for the cluster.
func (a *app) discoverCluster(ctx context.Context, cfg clusterConfig) locate.Cluster {
	ctx, cancel := sleep.WithTimeout(ctx, cfg.timeout/2)
	defer cancel()
	defer a.showIfSlow(ctx, "discovery")()
	cfg.target.Access = cfg.commands.Access
	return cfg.target.Discover(ctx)
}

// clusterSearch returns a function that asks discovery. On a member, only a wrong setting of discovery
// is an error. Another failure is a warning there, which is logged once.
func (a *app) clusterSearch(cfg clusterConfig) func(context.Context) (locate.Cluster, error) {
	warned := false
	return func(ctx context.Context) (locate.Cluster, error) {
		at := a.discoverCluster(ctx, cfg)
		if exit.Of(at.DiscoveryErr) == exit.Config {
			return at, at.DiscoveryErr
		}
		if at.DiscoveryErr != nil && len(at.Endpoints) == 0 && cfg.target.Node == nil {
			return at, &exit.Error{
				Status: exit.Of(at.DiscoveryErr), Err: at.DiscoveryErr, Hints: []string{"to skip discovery, give only --endpoints"},
			}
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
func (a *app) clusterFinder(cfg clusterConfig) func(context.Context) (locate.Cluster, error) {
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
func (a *app) findCluster(ctx context.Context, cfg clusterConfig, dryRun bool, delayed exit.Reason) (locate.Cluster, error) {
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
