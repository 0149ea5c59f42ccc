package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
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

// readEtcd reads etcd's configuration as etcd would. command is the etcd command line that will be run,
// or nil. Its flags count like flags of this program. readEtcd fails only for a file that cannot be
// read. The caller decides what the result's Objections mean.
func (a *app) readEtcd(c *cli.Context, command []string) (*etcdconf.Config, error) {
	objections := a.checkVariables(c)
	file, flags, err := etcdSettings(c, command)
	objections.Add(etcdconf.Fatal, err)
	etcd, err := etcdconf.Read(file, flags, a.Environ)
	if err != nil {
		return nil, cmp.Or(objections.Refusal(etcdconf.Misleading), err) // such as quotes around the file's name
	}
	etcd.Objections = append(objections, etcd.Objections...)
	a.dataDir = etcd.DataDir
	a.walDir = etcd.WALDir
	return etcd, nil
}

// strictEtcdConfig is readEtcd for a command with which people check a configuration.
func (a *app) strictEtcdConfig(c *cli.Context) (*etcdconf.Config, error) {
	etcd, err := a.readEtcd(c, nil)
	if err != nil {
		return nil, err
	}
	return etcd, etcd.Objections.Refusal(etcdconf.Harmless)
}

// etcdConfig is readEtcd for a command that works on this node's member and does not start it. A mistake
// that etcd tolerates is a warning, unless it may be the reason why the data directory has no member.
func (a *app) etcdConfig(c *cli.Context) (*etcdconf.Config, error) {
	etcd, err := a.readEtcd(c, nil)
	if err != nil {
		return nil, err
	}
	least := etcdconf.Misleading
	if hasEntry(etcd.DataDir, "member") {
		least = etcdconf.Fatal
	}
	if err := etcd.Objections.Refusal(least); err != nil {
		return nil, err
	}
	a.warnOfObjections(etcd)
	return etcd, nil
}

// warnOfObjections turns the objections to a configuration into warnings, once in a run.
func (a *app) warnOfObjections(etcd *etcdconf.Config) {
	if !a.warnedOfObjections {
		for _, objection := range etcd.Objections {
			objection.Warning().Warn(a.log)
		}
	}
	a.warnedOfObjections = true
	etcd.Objections = nil
	etcd.IgnoredDataDir = ""
}

// hasEntry reports whether a directory is known to contain a name.
func hasEntry(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return err == nil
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

// nodeConfig is completeNode with the configuration of etcdConfig.
func (a *app) nodeConfig(c *cli.Context) (agent.Node, error) {
	etcd, err := a.etcdConfig(c)
	if err != nil {
		return agent.Node{}, err
	}
	return a.completeNode(c, etcd)
}

// completeNode is readNode for a command that needs a complete answer from a discovery source.
func (a *app) completeNode(c *cli.Context, etcd *etcdconf.Config) (agent.Node, error) {
	node, err := a.readNode(c, etcd, nil)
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

// readNode adds the settings of discovery to etcd's configuration. It reads no password.
func (a *app) readNode(c *cli.Context, etcd *etcdconf.Config, command []string) (agent.Node, error) {
	node := agent.Node{
		Etcd: etcd, Timeout: c.Duration("timeout"), Log: a.log, OnWait: a.progress.Show, Commands: a.repairCommands(c, etcd, command),
	}
	node.Commands.Access, _ = a.accessSettings(c, etcd) // only for printed commands; whoever connects reports the error
	var err error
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
	o.SizeGiven = o.Size > 0
	var errs []error
	switch {
	case o.Source != "":
	case etcd.DiscoverySRV != "":
		o.Source = "srv://" + etcd.DiscoverySRV
	default:
		members, err := etcd.EffectiveMembers()
		if err != nil { // it is among the objections, and a member with data needs no list
			members = []seed.Member{etcd.EffectiveSelf()}
		}
		o.Source = "initial-cluster"
		o.List = members
		o.Size = cmp.Or(o.Size, len(members))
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
// a problem with them means. It also decides about the objections to etcd's configuration.
func (a *app) initConfig(c *cli.Context, etcd *etcdconf.Config, command []string) (cfg agent.Config, err error) {
	cfg.MissedRestore = a.missedRestore(c)
	etcd.Objections.Add(etcdconf.Tolerated, cfg.MissedRestore)
	cfg.Node, err = a.readNode(c, etcd, command)
	a.metrics.certificates = cfg.Etcd.Certificates
	cfg.Report, cfg.EtcdVersion = a.report, c.String("etcd-version")
	cfg.Handoff = handoff.Options{EnvFile: c.String("env-file"), ConfigOut: c.String("config-out"), ListenSelf: c.Bool("listen-self")}
	if cfg.Handoff.EnvFile != "" && cfg.Handoff.ConfigOut == "" {
		cfg.Etcd.Objections.Add(etcdconf.Misleading, cfg.Etcd.CheckEnvFile())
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
	var sizeErr error
	if !cfg.SizeAwaitsSnapshot() {
		sizeErr = checkSize(cfg.Node)
	}
	cfg.CheckSeeding = func(ctx context.Context) error { return cmp.Or(sizeErr, checkJoin(ctx), restoreErr) }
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
