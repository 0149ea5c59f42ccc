package app

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/agent"
	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/handoff"
	"github.com/etcdinit/etcdinit/internal/hosturl"
	"github.com/etcdinit/etcdinit/internal/peerset"
	"github.com/etcdinit/etcdinit/seed"
)

const (
	groupEtcd = "etcd's own settings (also as ETCD_* variables; as in etcd, a config file overrides both):"
	groupFind = "discovery:"
	groupSelf = "which peer is this node:"
	groupSafe = "safety:"
	groupBack = "restore a snapshot (used only while all disks are empty and no etcd runs, so these may stay set):"
	groupOut  = "handoff to etcd:"
)

// flagName is the flag in a word of a command line: "size" for --size=3, "" if it is not a flag.
func flagName(word string) string {
	if !strings.HasPrefix(word, "-") {
		return ""
	}
	name, _, _ := strings.Cut(strings.TrimLeft(word, "-"), "=")
	return name
}

// envName spells a flag's name as its variable does, without the prefix: SELF_IP for self-ip.
func envName(flag string) string { return strings.ToUpper(strings.ReplaceAll(flag, "-", "_")) }

// etcdFlags are etcd's flags under their own names. etcdconf reads their variables, because it
// knows which of them etcd would ignore.
func etcdFlags() []cli.Flag {
	flags := []cli.Flag{
		&cli.StringFlag{
			Name: "config-file", Category: groupEtcd,
			Usage: "etcd's own configuration `FILE` (YAML), the same on every node (ETCD_CONFIG_FILE)",
		},
	}
	for _, f := range etcdconf.Flags() {
		if f.Bool {
			flags = append(flags, &cli.BoolFlag{Name: f.Name, Usage: f.Usage, Category: groupEtcd})
			continue
		}
		flags = append(flags, &cli.StringFlag{Name: f.Name, Usage: f.Usage, Category: groupEtcd})
	}
	return flags
}

func discoveryFlags() []cli.Flag {
	return []cli.Flag{
		&cli.IntFlag{
			Name: "size", EnvVars: []string{"ETCDINIT_SIZE"}, Category: groupFind,
			Usage: "the new cluster has `N` members (required, unless static: lists them)",
		},
		&cli.StringFlag{
			Name: "discovery", EnvVars: []string{"ETCDINIT_DISCOVERY"}, Category: groupFind,
			Usage: "source `URL`: srv://example.org, dns://etcd.example.org:2380, static:?peer=…, file:///etc/etcdinit/peers.yaml, " +
				"https://example.org/peers.yaml, exec:NAME?key=value (default: srv:// of --discovery-srv)",
		},
		&cli.StringSliceFlag{
			Name: "dns-server", EnvVars: []string{"ETCDINIT_DNS_SERVER"}, Category: groupFind,
			Usage: "ask the DNS server at `IP[:port]` instead of those in resolv.conf; may be repeated",
		},
		&cli.StringFlag{
			Name: "resolv-conf", Value: "/etc/resolv.conf", EnvVars: []string{"ETCDINIT_RESOLV_CONF"}, Category: groupFind,
			Usage: "`FILE` with the DNS servers, read again before each attempt",
		},
		pluginDirFlag(),
		&cli.DurationFlag{
			Name: "timeout", Value: 10 * time.Minute, EnvVars: []string{"ETCDINIT_TIMEOUT"}, Category: groupFind,
			Usage: "give up after `DURATION`; 0 means no limit",
		},
		&cli.StringFlag{
			Name: "self-ip", EnvVars: []string{"ETCDINIT_SELF_IP"}, Category: groupSelf,
			Usage: "this node's `IP[:port]` in DNS, if no local interface has it (NAT, load balancer, mapped port)",
		},
		&cli.StringFlag{
			Name: "self-name", EnvVars: []string{"ETCDINIT_SELF_NAME"}, Category: groupSelf,
			Usage: "this node is member `NAME`, whatever its addresses and ports are",
		},
		&cli.StringFlag{
			Name: "interface", EnvVars: []string{"ETCDINIT_INTERFACE"}, Category: groupSelf,
			Usage: "use only the addresses of this `INTERFACE` or network (eth0, 10.0.0.0/8); separate several with commas; ! excludes one " +
				"(!10.0.0.100)",
		},
	}
}

func seedFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{
			Name: "bootstrap-quorum", Value: agent.QuorumAll, EnvVars: []string{"ETCDINIT_BOOTSTRAP_QUORUM"}, Category: groupSafe,
			Usage: "`MODE` of a bootstrap: all (no etcd starts before all members agree) or none (skip the barrier, and use the cluster ID " +
				"that etcd computes)",
		},
		&cli.StringSliceFlag{
			Name: "without", Category: groupSafe,
			Usage: "bootstrap without member `NAME`, which joins later; at most a minority, and the same on all other members",
		},
		&cli.StringFlag{
			Name: "if-running", Value: string(decision.Refuse), EnvVars: []string{"ETCDINIT_IF_RUNNING"}, Category: groupSafe,
			Usage: "`ACTION` if this disk is empty but its cluster is running: refuse (unless this node was already added as a learner), " +
				"join (add it as a learner) or replace (also remove the member that lost this disk)",
		},
		&cli.DurationFlag{
			Name: "replace-after", Value: 5 * time.Minute, EnvVars: []string{"ETCDINIT_REPLACE_AFTER"}, Category: groupSafe,
			Usage: "wait for `DURATION` before a member is removed: the one that lost this disk (--if-running=replace), or an unreachable " +
				"learner that blocks this node (join and replace)",
		},
		&cli.StringFlag{
			Name: "feed", Value: feedAuto, EnvVars: []string{"ETCDINIT_FEED"}, Category: groupSafe,
			Usage: "`MODE` of a joining node's database copy: auto (from a follower, which spares the leader) or off (the leader sends " +
				"everything)",
		},
		&cli.StringFlag{
			Name: "require-mark", EnvVars: []string{"ETCDINIT_REQUIRE_MARK"}, Category: groupSafe,
			Usage: "write nothing unless the volumes of data-dir and wal-dir contain a `FILE` of this name, in the directory or above it " +
				"(but not in /), so that an unmounted volume is not taken for a lost disk",
		},
		restartCheckFlag(),
		etcdVersionFlag(),
		&cli.StringFlag{
			Name: "restore-snapshot", EnvVars: []string{"ETCDINIT_RESTORE_SNAPSHOT"}, Category: groupBack,
			Usage: "start the new cluster with a snapshot: a file, an http(s) URL, or the newest in a `LOCATION` (a directory or " +
				"s3://bucket/prefix); the same on every node",
		},
		&cli.BoolFlag{
			Name: "restore-allow-empty", EnvVars: []string{"ETCDINIT_RESTORE_ALLOW_EMPTY"}, Category: groupBack,
			Usage: "start an empty cluster if the location of --restore-snapshot exists and has no snapshot",
		},
		&cli.Uint64Flag{
			Name: "restore-bump-revision", Value: agent.MinBump, EnvVars: []string{"ETCDINIT_RESTORE_BUMP_REVISION"}, Category: groupBack,
			DefaultText: "at least 1000000000, growing with time",
			Usage: "add `N` to the snapshot's revision and mark everything before it as compacted, so that clients notice the restore; 0 " +
				"turns this off",
		},
		&cli.StringFlag{
			Name: "restore-sha256", EnvVars: []string{"ETCDINIT_RESTORE_SHA256"}, Category: groupBack,
			Usage: "accept only a snapshot file with this `SHA256` (as printed by sha256sum)",
		},
		&cli.BoolFlag{
			Name: "restore-skip-hash-check", EnvVars: []string{"ETCDINIT_RESTORE_SKIP_HASH_CHECK"}, Category: groupBack,
			Usage: "accept a copy of a database file, which has no checksum at its end, or a snapshot with a wrong checksum",
		},
		s3InstanceRoleFlag(groupBack),
		ownerFlag(),
		&cli.StringFlag{
			Name: "env-file", EnvVars: []string{"ETCDINIT_ENV_FILE"}, Category: groupOut,
			Usage: "write etcd's missing settings to `FILE`, for systemd's EnvironmentFile=",
		},
		&cli.StringFlag{
			Name: "config-out", EnvVars: []string{"ETCDINIT_CONFIG_OUT"}, Category: groupOut,
			Usage: "write etcd's complete configuration to `FILE`",
		},
		&cli.BoolFlag{
			Name: "listen-self", EnvVars: []string{"ETCDINIT_LISTEN_SELF"}, Category: groupOut,
			Usage: "make etcd listen on this member's address instead of 0.0.0.0 or [::]",
		},
		&cli.StringFlag{
			Name: "metrics-file", EnvVars: []string{"ETCDINIT_METRICS_FILE"}, Category: groupOut,
			Usage: "write metrics to `FILE` (NAME.prom) for node_exporter's textfile collector",
		},
		&cli.StringFlag{
			Name: "report", EnvVars: []string{"ETCDINIT_REPORT"}, Category: groupOut,
			Usage: "write the result or the error to `FILE` as JSON, at most 4096 bytes (/dev/termination-log)",
		},
	}
}

func ownerFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "owner", EnvVars: []string{"ETCDINIT_OWNER"}, Category: groupOut,
		Usage: "give the data and the file of --config-out to `USER[:GROUP]`, names or numbers (default for the data: the data " +
			"directory's owner)",
	}
}

// etcdConfig reads etcd's configuration as etcd would. command is the etcd command line that
// will be run; its flags count like flags of this program.
func (a *app) etcdConfig(c *cli.Context, command []string) (*etcdconf.Config, error) {
	if err := a.checkVariables(c); err != nil {
		return nil, err
	}
	file, flags, err := etcdconf.ExecFlags(command)
	if err != nil {
		return nil, err
	}
	for _, f := range etcdconf.Flags() {
		if c.IsSet(f.Name) {
			flags = append(flags, etcdconf.Flag{Name: f.Name, Value: c.String(f.Name)}) // a boolean reads as "true" or "false"
		}
	}
	etcd, err := etcdconf.Load(cmp.Or(c.String("config-file"), file), flags, a.Environ)
	if err == nil {
		a.dataDir, a.walDir = etcd.DataDir, etcd.WALDir
	}
	return etcd, err
}

// agentConfig makes the agent's settings from the command line and the etcd command after it.
func (a *app) agentConfig(c *cli.Context, command []string) (agent.Config, error) {
	if path := c.String("report"); !a.isInput(path, c, command) { // a refusal is reported, too
		a.report = path
	}
	// snapshot save has metrics of its own.
	if path := c.String("metrics-file"); a.command != saveName && !c.Bool("dry-run") && !a.isInput(path, c, command) {
		a.startMetrics(path)
		if path != "" && !strings.HasSuffix(path, ".prom") {
			a.log.Warn("--metrics-file " + path + ": node_exporter reads only files whose names end in .prom")
		}
	}
	etcd, err := a.etcdConfig(c, command)
	if err != nil {
		return agent.Config{}, err
	}
	a.metrics.certificates = etcd.Certificates
	cfg := agent.Config{
		Node: agent.Node{
			Etcd: etcd, Timeout: c.Duration("timeout"), Log: a.log, OnWait: a.progress.Show,
			Discovery: peerset.Options{
				Registry: a.registry, Source: c.String("discovery"), Size: c.Int("size"), ResolvConf: c.String("resolv-conf"),
				PluginDirs: c.StringSlice("plugin-dir"), SelfName: c.String("self-name"), Interface: c.String("interface"), Pod: a.pod(),
			},
			Commands: a.repairCommands(c, etcd, command),
		},
		Quorum: cmp.Or(c.String("bootstrap-quorum"), agent.QuorumAll), Without: c.StringSlice("without"), Report: a.report,
		Handoff: handoff.Options{EnvFile: c.String("env-file"), ConfigOut: c.String("config-out"), ListenSelf: c.Bool("listen-self")},
	}
	cfg.Discovery.NoBarrier = cfg.Quorum == agent.QuorumNone
	if cfg.Handoff.EnvFile != "" && cfg.Handoff.ConfigOut == "" {
		if err = etcd.CheckEnvFile(); err != nil {
			return agent.Config{}, err
		}
	}
	if err = checkConfig(c, &cfg); err != nil {
		return cfg, err
	}
	if cfg.RestartCheck, err = readRestartCheck(c); err != nil {
		return cfg, err
	}
	if err = a.joinConfig(c, &cfg); err != nil {
		return cfg, err
	}
	err = a.restoreConfig(c, &cfg)
	return cfg, err
}

// checkConfig reads and checks the remaining values; each error names its flag.
func checkConfig(c *cli.Context, cfg *agent.Config) error {
	var errs []error
	switch {
	case cfg.Discovery.Source == "" && cfg.Etcd.DiscoverySRV == "" && cfg.Etcd.File != "":
		errs = append(errs, usageWithHints("no discovery source: "+cfg.Etcd.File+" has no discovery-srv",
			"add discovery-srv: DOMAIN to that file, or set --discovery URL"))
	case cfg.Discovery.Source == "" && cfg.Etcd.DiscoverySRV == "":
		errs = append(errs, usageWithHints("no discovery source", "set --discovery-srv DOMAIN, or --discovery URL"))
	case cfg.Discovery.Source == "":
		cfg.Discovery.Source = "srv://" + cfg.Etcd.DiscoverySRV
	}
	if cfg.Discovery.Size < 0 {
		errs = append(errs, fmt.Errorf("--size %d: a cluster has at least one member", cfg.Discovery.Size))
	}
	if cfg.Discovery.Size == 0 && strings.HasPrefix(cfg.Discovery.Source, "srv:") {
		errs = append(errs, usageWithHints("--size N is missing: SRV records do not show whether an answer is complete",
			"set --size or ETCDINIT_SIZE to the number of members"))
	}
	if cfg.Timeout < 0 {
		errs = append(errs, fmt.Errorf("--timeout %s is negative; 0 means no limit", cfg.Timeout))
	}
	if cfg.Quorum != agent.QuorumAll && cfg.Quorum != agent.QuorumNone {
		errs = append(errs, fmt.Errorf("--bootstrap-quorum %q is not all or none", cfg.Quorum))
	}
	if cfg.Quorum == agent.QuorumNone && len(cfg.Without) > 0 {
		errs = append(errs, usageWithHints("--without has no effect with --bootstrap-quorum=none", "remove one of the two flags"))
	}
	for _, s := range c.StringSlice("dns-server") {
		if s == "" { // an empty variable
			continue
		}
		server, err := hosturl.Address(s, 53)
		if err != nil {
			errs = append(errs, fmt.Errorf("--dns-server %w", err))
		}
		cfg.Discovery.DNSServers = append(cfg.Discovery.DNSServers, server)
	}
	if err := discovery.CheckLocal(cfg.Discovery.Interface); err != nil {
		errs = append(errs, fmt.Errorf("--interface: %w", err))
	}
	if s := c.String("self-ip"); s != "" {
		at, err := hosturl.Address(s, 0) // 0: no port was given
		if err != nil {
			errs = append(errs, fmt.Errorf("--self-ip %w", err))
		}
		cfg.Discovery.SelfIP, cfg.Discovery.SelfPort = at.Addr().Unmap(), at.Port()
	}
	if err := errors.Join(append(errs, readOwner(c, cfg), outputsApart(c, cfg.Etcd.File))...); err != nil {
		return usage(err)
	}
	return nil
}

// outputsApart refuses to write two outputs to one file, or to overwrite the static
// configuration or the snapshot.
func outputsApart(c *cli.Context, configFile string) error {
	type place struct{ flag, path string }
	places := []place{{"--config-file", configFile}, {"--restore-snapshot", c.String("restore-snapshot")}}
	for _, flag := range []string{"config-out", "env-file", "report", "metrics-file"} {
		here := place{"--" + flag, c.String(flag)}
		for _, p := range places {
			if here.path != "" && sameFile(here.path, p.path) {
				return usageWithHints(fmt.Sprintf("%s %s is the file of %s and would overwrite it", here.flag, here.path, p.flag),
					"choose another file for "+here.flag)
			}
		}
		places = append(places, here)
	}
	return nil
}

// isInput reports whether the command line reads this file: etcd's configuration, the snapshot,
// or a word of etcd's own command.
func (a *app) isInput(path string, c *cli.Context, command []string) bool {
	for _, word := range append([]string{c.String("config-file"), a.lookupEnv("ETCD_CONFIG_FILE"), c.String("restore-snapshot")}, command...) {
		if _, value, ok := strings.Cut(word, "="); ok && strings.HasPrefix(word, "-") {
			word = value
		}
		if word != "" && sameFile(path, word) {
			return true
		}
	}
	return false
}

func sameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	if errX != nil || errY != nil {
		return filepath.Clean(a) == filepath.Clean(b)
	}
	return os.SameFile(x, y) && x.Mode().IsRegular()
}

func readOwner(c *cli.Context, cfg *agent.Config) (err error) {
	if s := c.String("owner"); s != "" {
		if cfg.Owner, err = parseOwner(s); err != nil {
			return fmt.Errorf("--owner %q: %w", s, err)
		}
		cfg.Handoff.Owner = cfg.Owner
	}
	return nil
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
