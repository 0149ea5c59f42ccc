package app

import (
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/internal/start/decision"
	"github.com/etcdinit/etcdinit/internal/start/restore"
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

// settingName is the reverse of envName.
func settingName(variable string) string {
	return strings.ToLower(strings.ReplaceAll(variable, "_", "-"))
}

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

// nodeOptions are the flags with which a command finds the other members and connects to them. The
// fields of flags that a command lacks stay zero.
type nodeOptions struct {
	discovery discoveryOptions
	access    accessOptions
}

// discoveryOptions say where the peers are listed, and which of them this node is.
type discoveryOptions struct {
	size       int
	source     string
	dnsServers cli.StringSlice
	resolvConf string
	pluginDirs cli.StringSlice
	timeout    time.Duration
	selfIP     string
	selfName   string
	interfaces string
}

// defaultTimeout is the --timeout of the commands that wait for other nodes.
const defaultTimeout = 10 * time.Minute

// flags returns the flags that fill o. timeout is the default of --timeout.
func (o *discoveryOptions) flags(timeout time.Duration) []cli.Flag {
	return []cli.Flag{
		&cli.IntFlag{
			Name: "size", EnvVars: []string{"ETCDINIT_SIZE"}, Category: groupFind, Destination: &o.size,
			Usage: "the new cluster has `N` members (required, unless static: lists them)",
		},
		&cli.StringFlag{
			Name: "discovery", EnvVars: []string{"ETCDINIT_DISCOVERY"}, Category: groupFind, Destination: &o.source,
			Usage: "source `URL`: srv://example.org, dns://etcd.example.org:2380, static:?peer=…, file:///etc/etcdinit/peers.yaml, " +
				"https://example.org/peers.yaml, exec:NAME?key=value (default: srv:// of --discovery-srv)",
		},
		&cli.StringSliceFlag{
			Name: "dns-server", EnvVars: []string{"ETCDINIT_DNS_SERVER"}, Category: groupFind, Destination: &o.dnsServers,
			Usage: "ask the DNS server at `IP[:port]` instead of those in resolv.conf; may be repeated",
		},
		&cli.StringFlag{
			Name: "resolv-conf", Value: "/etc/resolv.conf", EnvVars: []string{"ETCDINIT_RESOLV_CONF"}, Category: groupFind,
			Usage:       "`FILE` with the DNS servers, read again before each attempt",
			Destination: &o.resolvConf,
		},
		pluginDirFlag(&o.pluginDirs),
		&cli.DurationFlag{
			Name: "timeout", Value: timeout, EnvVars: []string{"ETCDINIT_TIMEOUT"}, Category: groupFind,
			Usage:       "give up after `DURATION`; 0 means no limit",
			Destination: &o.timeout,
		},
		&cli.StringFlag{
			Name: "self-ip", EnvVars: []string{"ETCDINIT_SELF_IP"}, Category: groupSelf, Destination: &o.selfIP,
			Usage: "this node's `IP[:port]` in DNS, if no local interface has it (NAT, load balancer, mapped port)",
		},
		&cli.StringFlag{
			Name: "self-name", EnvVars: []string{"ETCDINIT_SELF_NAME"}, Category: groupSelf, Destination: &o.selfName,
			Usage: "this node is member `NAME`, whatever its addresses and ports are",
		},
		&cli.StringFlag{
			Name: "interface", EnvVars: []string{"ETCDINIT_INTERFACE"}, Category: groupSelf, Destination: &o.interfaces,
			Usage: "use only the addresses of this `INTERFACE` or network (eth0, 10.0.0.0/8); separate several with commas; ! excludes one " +
				"(!10.0.0.100)",
		},
	}
}

// startOptions are the flags that init and exec share. verify has some of them.
type startOptions struct {
	nodeOptions
	quorum       string
	without      cli.StringSlice
	ifRunning    string
	replaceAfter time.Duration
	feed         string
	enableAuth   bool
	restartCheck string
	etcdVersion  string
	volume       volumeOptions
	restore      restoreOptions
	envFile      string
	configOut    string
	listenSelf   bool
	metricsFile  string
	report       string
	dryRun       bool // Only init has this flag.
}

// flags returns the flags that fill o, except those of etcd.
func (o *startOptions) flags() []cli.Flag {
	return slices.Concat(o.discovery.flags(defaultTimeout), o.seedFlags())
}

func (o *startOptions) seedFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{
			Name: "bootstrap-quorum", Value: agent.QuorumAll, EnvVars: []string{"ETCDINIT_BOOTSTRAP_QUORUM"}, Category: groupSafe,
			Usage: "`MODE` of a bootstrap: all (no etcd starts before all members agree) or none (skip the barrier, and use the cluster ID " +
				"that etcd computes)",
			Destination: &o.quorum,
		},
		&cli.StringSliceFlag{
			Name: "without", Category: groupSafe, Destination: &o.without,
			Usage: "bootstrap without member `NAME`, which joins later; at most a minority, and the same on all other members",
		},
		&cli.StringFlag{
			Name: "if-running", Value: string(decision.Refuse), EnvVars: []string{"ETCDINIT_IF_RUNNING"}, Category: groupSafe,
			Usage: "`ACTION` if this disk is empty but its cluster is running: refuse (unless this node was already added as a learner), " +
				"join (add it as a learner) or replace (also remove the member that lost this disk)",
			Destination: &o.ifRunning,
		},
		&cli.DurationFlag{
			Name: "replace-after", Value: 5 * time.Minute, EnvVars: []string{"ETCDINIT_REPLACE_AFTER"}, Category: groupSafe,
			Usage: "wait for `DURATION` before a member is removed: the one that lost this disk (--if-running=replace), or an unreachable " +
				"learner that blocks this node (join and replace)",
			Destination: &o.replaceAfter,
		},
		&cli.StringFlag{
			Name: "feed", Value: feedAuto, EnvVars: []string{"ETCDINIT_FEED"}, Category: groupSafe, Destination: &o.feed,
			Usage: "`MODE` of a joining node's database copy: auto (from a follower, which spares the leader) or off (the leader sends " +
				"everything)",
		},
		&cli.StringFlag{
			Name: "require-mark", EnvVars: []string{"ETCDINIT_REQUIRE_MARK"}, Category: groupSafe,
			Usage: "write nothing unless the volumes of data-dir and wal-dir contain a `FILE` of this name, in the directory or above it " +
				"(but not in /), so that an unmounted volume is not taken for a lost disk",
			Destination: &o.volume.mark,
		},
		&cli.BoolFlag{
			Name: "enable-auth", EnvVars: []string{"ETCDINIT_ENABLE_AUTH"}, Category: groupSafe, Destination: &o.enableAuth,
			Usage: "record in the seed of a new, empty cluster that etcdinit auth bootstrap must turn authentication on",
		},
		o.restartCheckFlag(),
		o.etcdVersionFlag(),
		&cli.StringFlag{
			Name: "restore-snapshot", EnvVars: []string{"ETCDINIT_RESTORE_SNAPSHOT"}, Category: groupBack,
			Usage: "start the new cluster with a snapshot: a file, an http(s) URL, or the newest in a `LOCATION` (a directory or " +
				"s3://bucket/prefix); the same on every node",
			Destination: &o.restore.snapshot,
		},
		&cli.BoolFlag{
			Name: "restore-allow-empty", EnvVars: []string{"ETCDINIT_RESTORE_ALLOW_EMPTY"}, Category: groupBack,
			Usage:       "start an empty cluster if the location of --restore-snapshot exists and has no snapshot",
			Destination: &o.restore.allowEmpty,
		},
		&cli.Uint64Flag{
			Name: "restore-bump-revision", Value: restore.MinBump, EnvVars: []string{"ETCDINIT_RESTORE_BUMP_REVISION"}, Category: groupBack,
			DefaultText: "up to a revision that grows with time",
			Usage: "add `N` to the snapshot's revision and mark everything before it as compacted, so that clients notice the restore; 0 " +
				"turns this off",
			Destination: &o.restore.bumpRevision,
		},
		&cli.StringFlag{
			Name: "restore-sha256", EnvVars: []string{"ETCDINIT_RESTORE_SHA256"}, Category: groupBack,
			Usage:       "accept only a snapshot file with this `SHA256` (as printed by sha256sum)",
			Destination: &o.restore.sha256,
		},
		&cli.BoolFlag{
			Name: "restore-skip-hash-check", EnvVars: []string{"ETCDINIT_RESTORE_SKIP_HASH_CHECK"}, Category: groupBack,
			Usage:       "accept a copy of a database file, which has no checksum at its end, or a snapshot with a wrong checksum",
			Destination: &o.restore.skipHashCheck,
		},
		o.restore.location.identityFlag(groupBack),
		o.restore.location.instanceRoleFlag(groupBack),
		o.volume.ownerFlag(),
		&cli.StringFlag{
			Name: "env-file", EnvVars: []string{"ETCDINIT_ENV_FILE"}, Category: groupOut, Destination: &o.envFile,
			Usage: "write etcd's missing settings to `FILE`, for systemd's EnvironmentFile=",
		},
		&cli.StringFlag{
			Name: "config-out", EnvVars: []string{"ETCDINIT_CONFIG_OUT"}, Category: groupOut, Destination: &o.configOut,
			Usage: "write etcd's complete configuration to `FILE`",
		},
		&cli.BoolFlag{
			Name: "listen-self", EnvVars: []string{"ETCDINIT_LISTEN_SELF"}, Category: groupOut, Destination: &o.listenSelf,
			Usage: "make etcd listen on this member's address instead of 0.0.0.0 or [::]",
		},
		&cli.StringFlag{
			Name: "metrics-file", EnvVars: []string{"ETCDINIT_METRICS_FILE"}, Category: groupOut,
			Usage:       "write metrics to `FILE` (NAME.prom) for node_exporter's textfile collector",
			Destination: &o.metricsFile,
		},
		&cli.StringFlag{
			Name: "report", EnvVars: []string{"ETCDINIT_REPORT"}, Category: groupOut, Destination: &o.report,
			Usage: "write the result or the error to `FILE` as JSON, at most 4096 bytes (/dev/termination-log)",
		},
	}
}

// volumeOptions are --owner and --require-mark.
type volumeOptions struct {
	owner string
	mark  string
}

func (o *volumeOptions) ownerFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "owner", EnvVars: []string{"ETCDINIT_OWNER"}, Category: groupOut, Destination: &o.owner,
		Usage: "give the data and the file of --config-out to `USER[:GROUP]`, names or numbers (default for the data: the data " +
			"directory's owner)",
	}
}
