package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/internal/start/handoff"
	"github.com/etcdinit/etcdinit/seed"
)

// etcdConfig reads etcd's configuration as etcd would. command is the etcd command line that
// will be run; its flags count like flags of this program.
func (a *app) etcdConfig(c *cli.Context, command []string) (*etcdconf.Config, error) {
	if err := a.checkVariables(c); err != nil {
		return nil, err
	}
	file, flags, err := etcdSettings(c, command)
	if err != nil {
		return nil, err
	}
	etcd, err := etcdconf.Load(file, flags, a.Environ)
	if err == nil {
		a.dataDir, a.walDir = etcd.DataDir, etcd.WALDir
	}
	return etcd, err
}

// etcdSettings returns etcd's configuration file and flags, from its command line and from this one.
func etcdSettings(c *cli.Context, command []string) (file string, flags []etcdconf.Flag, err error) {
	file, flags, err = etcdconf.ExecFlags(command)
	for _, f := range etcdconf.Flags() {
		if c.IsSet(f.Name) {
			flags = append(flags, etcdconf.Flag{Name: f.Name, Value: c.String(f.Name)}) // a boolean reads as "true" or "false"
		}
	}
	return cmp.Or(c.String("config-file"), file), flags, err
}

// nodeConfig is readNode for a command that needs a complete answer from a discovery source.
func (a *app) nodeConfig(c *cli.Context) (agent.Node, error) {
	node, err := a.readNode(c, nil)
	// On a host, the size may be only in a unit. The size of a running cluster is its own.
	if err == nil && (c.Bool("rebirth") || !a.onHost && !node.Discovery.FromInitialCluster()) {
		err = checkSize(node)
	}
	return node, err
}

// checkSize refuses a --size with which the members of a new cluster are not known.
func checkSize(node agent.Node) error {
	switch o := node.Discovery; {
	case o.Size == 0 && strings.HasPrefix(o.Source, "srv:"):
		return usageWithHints("--size N is missing: SRV records do not show whether an answer is complete",
			"set --size or ETCDINIT_SIZE to the number of members")
	case !o.FromInitialCluster() || o.Size == len(o.List):
		return nil
	case node.Etcd.InitialCluster != "":
		return node.Etcd.CheckInitialAlone(o.Size)
	default:
		return noSource(node.Etcd)
	}
}

func noSource(etcd *etcdconf.Config) error {
	if etcd.File != "" {
		return usageWithHints("no discovery source: "+etcd.File+" has no discovery-srv and no initial-cluster",
			"add discovery-srv: DOMAIN to that file, or set --discovery URL")
	}
	return usageWithHints("no discovery source", "set --discovery-srv DOMAIN, --discovery URL, or etcd's initial-cluster")
}

// readNode reads etcd's configuration and the settings of discovery. It reads no password.
func (a *app) readNode(c *cli.Context, command []string) (agent.Node, error) {
	etcd, err := a.etcdConfig(c, command)
	if err != nil {
		return agent.Node{}, err
	}
	node := agent.Node{
		Etcd: etcd, Timeout: c.Duration("timeout"), Log: a.log, OnWait: a.progress.Show, Commands: a.repairCommands(c, etcd, command),
	}
	node.Commands.Access, _ = a.accessSettings(c, etcd) // only for printed commands; whoever connects reports the error
	node.Discovery, err = a.discoveryOptions(c, etcd)
	if node.Timeout < 0 {
		err = errors.Join(err, fmt.Errorf("--timeout %s is negative; 0 means no limit", node.Timeout))
	}
	if err != nil {
		return node, usage(err)
	}
	return node, nil
}

// discoveryOptions reads where the peers are listed, and how this node is recognised. Each error
// names its flag.
func (a *app) discoveryOptions(c *cli.Context, etcd *etcdconf.Config) (peerset.Options, error) {
	o := peerset.Options{
		Registry: a.registry, Source: c.String("discovery"), Size: c.Int("size"), ResolvConf: c.String("resolv-conf"),
		PluginDirs: c.StringSlice("plugin-dir"), SelfName: c.String("self-name"), Interface: c.String("interface"), Pod: a.pod(),
	}
	var errs []error
	switch {
	case o.Source != "":
	case etcd.DiscoverySRV != "":
		o.Source = "srv://" + etcd.DiscoverySRV
	default:
		members, err := etcd.EffectiveMembers()
		o.Source, o.List, o.Size, errs = "initial-cluster", members, cmp.Or(o.Size, len(members)), append(errs, err)
	}
	if o.Size < 0 {
		errs = append(errs, fmt.Errorf("--size %d: a cluster has at least one member", o.Size))
	}
	for _, s := range c.StringSlice("dns-server") {
		if s == "" { // an empty variable
			continue
		}
		server, err := hosturl.Address(s, 53)
		if err != nil {
			errs = append(errs, fmt.Errorf("--dns-server %w", err))
		}
		o.DNSServers = append(o.DNSServers, server)
	}
	if err := discovery.CheckLocal(o.Interface); err != nil {
		errs = append(errs, fmt.Errorf("--interface: %w", err))
	}
	if s := c.String("self-ip"); s != "" {
		at, err := hosturl.Address(s, 0) // 0: no port was given
		if err != nil {
			errs = append(errs, fmt.Errorf("--self-ip %w", err))
		}
		o.SelfIP, o.SelfPort = at.Addr().Unmap(), at.Port()
	}
	return o, errors.Join(errs...)
}

// initConfig reads the settings of init and exec. command is etcd's command line, or nil for init.
// A member with data needs neither those of a join nor those of a restore, so the agent decides what
// a problem with them means.
func (a *app) initConfig(c *cli.Context, command []string) (cfg agent.Config, err error) {
	a.openOutputs(c, command)
	cfg.Node, err = a.readNode(c, command)
	if cfg.Etcd == nil {
		return cfg, err
	}
	a.metrics.certificates = cfg.Etcd.Certificates
	cfg.Report, cfg.EtcdVersion = a.report, c.String("etcd-version")
	cfg.Handoff = handoff.Options{EnvFile: c.String("env-file"), ConfigOut: c.String("config-out"), ListenSelf: c.Bool("listen-self")}
	if cfg.Handoff.EnvFile != "" && cfg.Handoff.ConfigOut == "" {
		if err := cfg.Etcd.CheckEnvFile(); err != nil {
			return cfg, err
		}
	}
	var volumeErr, checkErr error
	cfg.Owner, cfg.RequireMark, volumeErr = readVolume(c)
	cfg.Handoff.Owner, cfg.EnableAuth = cfg.Owner, c.Bool("enable-auth")
	cfg.RestartCheck, checkErr = readRestartCheck(c)
	err = errors.Join(err, volumeErr, checkErr, readQuorum(c, &cfg), readJoin(c, &cfg), outputsApart(c, cfg.Etcd.File))
	if err != nil {
		return cfg, usage(err)
	}
	checkJoin, restoreErr := a.prepareJoin(c, &cfg), a.restoreConfig(c, &cfg)
	cfg.CheckSeeding = func(ctx context.Context) error { return cmp.Or(checkSize(cfg.Node), checkJoin(ctx), restoreErr) }
	return cfg, nil
}

// readQuorum reads who takes part in a bootstrap.
func readQuorum(c *cli.Context, cfg *agent.Config) error {
	cfg.Quorum, cfg.Without = cmp.Or(c.String("bootstrap-quorum"), agent.QuorumAll), c.StringSlice("without")
	cfg.Discovery.NoBarrier = cfg.Quorum == agent.QuorumNone
	switch {
	case cfg.Quorum != agent.QuorumAll && cfg.Quorum != agent.QuorumNone:
		return fmt.Errorf("--bootstrap-quorum %q is not all or none", cfg.Quorum)
	case cfg.Quorum == agent.QuorumNone && len(cfg.Without) > 0:
		return usageWithHints("--without has no effect with --bootstrap-quorum=none", "remove one of the two flags")
	}
	return nil
}

// readVolume reads --owner and --require-mark. The owner is nil if the flag is not set.
func readVolume(c *cli.Context) (owner *seed.Owner, mark string, err error) {
	if s := c.String("owner"); s != "" {
		if owner, err = parseOwner(s); err != nil {
			err = fmt.Errorf("--owner %q: %w", s, err)
		}
	}
	if mark = c.String("require-mark"); mark == "." || mark == ".." || mark != "" && filepath.Base(mark) != mark {
		err = errors.Join(err, fmt.Errorf("--require-mark %q must be the name of a file, without a path", mark))
	}
	return owner, mark, err
}

// parseOwner reads USER[:GROUP]. Numbers need no user database, so they work in an image
// without one. Without a group, it is the user's own.
func parseOwner(s string) (*seed.Owner, error) {
	name, group, hasGroup := strings.Cut(s, ":")
	uid, gid := name, name
	if _, err := strconv.Atoi(name); err != nil {
		u, err := user.Lookup(name)
		if err != nil {
			return nil, err
		}
		uid, gid = u.Uid, u.Gid
	}
	if _, err := strconv.Atoi(group); err == nil {
		gid = group
	} else if hasGroup {
		g, err := user.LookupGroup(group)
		if err != nil {
			return nil, err
		}
		gid = g.Gid
	}
	userID, userErr := strconv.Atoi(uid)
	groupID, groupErr := strconv.Atoi(gid)
	if userID < 0 || groupID < 0 {
		return nil, errors.New("a user or group number must not be negative")
	}
	return &seed.Owner{UID: userID, GID: groupID}, cmp.Or(userErr, groupErr)
}
