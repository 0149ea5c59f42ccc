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
func (a *app) nodeConfig(c *cli.Context, o *nodeOptions) (agent.Node, error) {
	etcd, err := a.etcdConfig(c)
	if err != nil {
		return agent.Node{}, err
	}
	return a.completeNode(c, o, etcd)
}

// completeNode is readNode for a command that needs a complete answer from a discovery source.
func (a *app) completeNode(c *cli.Context, o *nodeOptions, etcd *etcdconf.Config) (agent.Node, error) {
	node, err := a.readNode(c, o, etcd, launch{})
	// On a host, the size may be only in a unit. The size of a running cluster is its own.
	if err == nil && !a.onHost && !node.Discovery.FromInitialCluster() {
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
func (a *app) readNode(c *cli.Context, o *nodeOptions, etcd *etcdconf.Config, how launch) (agent.Node, error) {
	node := agent.Node{
		Etcd: etcd, Timeout: o.discovery.timeout, Log: a.log, OnWait: a.progress.Show, Commands: a.repairCommands(c, etcd, how),
	}
	// These settings serve only printed commands. The code that connects reports an error in them.
	node.Commands.Access, _ = a.accessSettings(&o.access, etcd)
	var err error
	node.Discovery, err = a.peerOptions(&o.discovery, etcd)
	if node.Timeout < 0 {
		err = errors.Join(err, fmt.Errorf("--timeout %s is negative; 0 means no limit", node.Timeout))
	}
	if err != nil {
		return node, usage(err)
	}
	return node, nil
}

// peerOptions reads where the peers are listed, and how this node is recognised. Each error
// names its flag.
func (a *app) peerOptions(o *discoveryOptions, etcd *etcdconf.Config) (peerset.Options, error) {
	peers := peerset.Options{
		Registry: a.registry, Source: o.source, Size: o.size, ResolvConf: o.resolvConf,
		PluginDirs: o.pluginDirs.Value(), SelfName: o.selfName, Interface: o.interfaces, Pod: a.pod(),
	}
	peers.SizeGiven = peers.Size > 0
	var errs []error
	switch {
	case peers.Source != "":
	case etcd.DiscoverySRV != "":
		peers.Source = "srv://" + etcd.DiscoverySRV
	default:
		members, err := etcd.EffectiveMembers()
		if err != nil { // it is among the objections, and a member with data needs no list
			members = []seed.Member{etcd.EffectiveSelf()}
		}
		peers.Source = "initial-cluster"
		peers.List = members
		peers.Size = cmp.Or(peers.Size, len(members))
	}
	if peers.Size < 0 {
		errs = append(errs, fmt.Errorf("--size %d: a cluster has at least one member", peers.Size))
	}
	for _, s := range withoutEmpty(o.dnsServers.Value()) {
		server, err := hosturl.Address(s, 53)
		if err != nil {
			errs = append(errs, fmt.Errorf("--dns-server %w", err))
		}
		peers.DNSServers = append(peers.DNSServers, server)
	}
	if err := discovery.CheckLocal(peers.Interface); err != nil {
		errs = append(errs, fmt.Errorf("--interface: %w", err))
	}
	if o.selfIP != "" {
		at, err := hosturl.Address(o.selfIP, 0) // The port is 0 if none is given.
		if err != nil {
			errs = append(errs, fmt.Errorf("--self-ip %w", err))
		}
		peers.SelfIP = at.Addr().Unmap()
		peers.SelfPort = at.Port()
	}
	return peers, errors.Join(errs...)
}

// initConfig reads the settings of init and exec. command is etcd's command line, or nil for init.
// A member with data needs neither those of a join nor those of a restore, so the agent decides what
// a problem with them means. It also decides about the objections to etcd's configuration.
func (a *app) initConfig(c *cli.Context, o *startOptions, etcd *etcdconf.Config, command []string) (agent.Config, error) {
	missedRestore := a.missedRestore(c)
	etcd.Objections.Add(etcdconf.Tolerated, missedRestore)
	how := o.launch(command)
	node, nodeErr := a.readNode(c, &o.nodeOptions, etcd, how)
	a.addJoinCommands(c, o, how, &node.Commands)
	a.metrics.certificates = etcd.Certificates
	if o.envFile != "" && o.configOut == "" {
		etcd.Objections.Add(etcdconf.Misleading, etcd.CheckEnvFile())
	}
	owner, volumeErr := o.volume.check()
	restartCheck, restartErr := o.readRestartCheck()
	cfg := agent.Config{
		Node:          node,
		Report:        a.report,
		EtcdVersion:   o.etcdVersion,
		Owner:         owner,
		RequireMark:   o.volume.mark,
		EnableAuth:    o.enableAuth,
		RestartCheck:  restartCheck,
		MissedRestore: missedRestore,
		Handoff:       handoff.Options{EnvFile: o.envFile, ConfigOut: o.configOut, ListenSelf: o.listenSelf, Owner: owner},
	}
	quorumErr := o.readQuorum(&cfg)
	joinErr := o.readJoin(&cfg)
	if err := errors.Join(nodeErr, volumeErr, restartErr, quorumErr, joinErr, o.outputsApart(etcd.File)); err != nil {
		return cfg, usage(err)
	}
	checkJoin := a.prepareJoin(&o.access, &cfg)
	restoreErr := a.restoreConfig(c, o, &cfg)
	var sizeErr error
	if !cfg.SizeAwaitsSnapshot() {
		sizeErr = checkSize(cfg.Node)
	}
	cfg.CheckSeeding = func(ctx context.Context) error { return cmp.Or(sizeErr, checkJoin(ctx), restoreErr) }
	return cfg, nil
}

// readQuorum reads who takes part in a bootstrap.
func (o *startOptions) readQuorum(cfg *agent.Config) error {
	cfg.Quorum = cmp.Or(o.quorum, agent.QuorumAll)
	cfg.Without = o.without.Value()
	cfg.Discovery.NoBarrier = cfg.Quorum == agent.QuorumNone
	switch {
	case cfg.Quorum != agent.QuorumAll && cfg.Quorum != agent.QuorumNone:
		return fmt.Errorf("--bootstrap-quorum %q is not all or none", cfg.Quorum)
	case cfg.Quorum == agent.QuorumNone && len(cfg.Without) > 0:
		return usageWithHints("--without has no effect with --bootstrap-quorum=none", "remove one of the two flags")
	}
	return nil
}

// check checks both flags and returns the owner, which is nil without --owner.
func (o *volumeOptions) check() (owner *seed.Owner, err error) {
	if o.owner != "" {
		owner, err = parseOwner(o.owner)
		if err != nil {
			err = fmt.Errorf("--owner %q: %w", o.owner, err)
		}
	}
	isPath := o.mark == "." || o.mark == ".." || filepath.Base(o.mark) != o.mark
	if o.mark != "" && isPath {
		err = errors.Join(err, fmt.Errorf("--require-mark %q must be the name of a file, without a path", o.mark))
	}
	return owner, err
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
