package app

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/fixcmd"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/ops/health"
	"github.com/etcdinit/etcdinit/internal/ops/locate"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
)

func (a *app) membersCommand() *cli.Command {
	return &cli.Command{
		Name:  "members",
		Usage: "check the running cluster and print the fix for each problem; remove members",
		Description: `Shows each member's role, version, database size, alarms and certificate expiry, and
compares the members with discovery. For each problem it prints the cause and the
fix. It changes nothing. To remove members, see etcdinit members remove --help.

   etcdinit members
   etcdinit members --config-file /etc/etcd/etcd.yaml --size 3
   etcdinit members --endpoints http://etcd-1:2379 -o json

Without a configuration or endpoints, it reads /etc/etcd/etcd.yaml and
/etc/etcd/etcdinit.env. So do the other commands for a running cluster.

Exit statuses: 0 no problem; 20 the credentials are refused; 34 there is a problem,
or discovery or the cluster cannot be asked.`,
		Flags:  membersFlags(30 * time.Second),
		Action: a.runMembers, Subcommands: []*cli.Command{a.removeCommand()},
	}
}

// membersFlags are the flags of members and of members remove, with this default for --timeout.
func membersFlags(timeout time.Duration) []cli.Flag {
	flags := slices.Concat(etcdFlags(), discoveryFlags(),
		accessFlags("client `URL`s to ask instead of the discovered ones; with these, discovery is optional"), []cli.Flag{outputFlag()})
	for _, f := range flags {
		if limit, ok := f.(*cli.DurationFlag); ok && limit.Name == "timeout" {
			limit.Value = timeout
		}
	}
	return flags
}

// membersConfig has the settings of members and of members remove.
type membersConfig struct {
	finder    *peerset.Finder // nil with --endpoints alone
	endpoints []string
	commands  fixcmd.Commands
	timeout   time.Duration
}

func (a *app) membersConfig(c *cli.Context) (membersConfig, error) {
	cfg := membersConfig{endpoints: endpoints(c), timeout: c.Duration("timeout")}
	if len(cfg.endpoints) == 0 || c.String("discovery") != "" || c.Int("size") != 0 && a.onMember(c) {
		node, err := a.nodeConfig(c)
		if err != nil {
			return cfg, err
		}
		cfg.finder = &peerset.Finder{Options: node.Discovery, Etcd: node.Etcd, Log: a.log, OnWait: a.progress.Show}
		cfg.commands = node.Commands
		if node.Discovery.FromInitialCluster() { // it may be stale, so it only gives the first endpoints
			if len(cfg.endpoints) == 0 {
				cfg.endpoints = cfg.finder.ListedEndpoints()
			}
			cfg.finder = nil
		}
		if a.onHost && node.Discovery.Size == 0 && strings.HasPrefix(node.Discovery.Source, "srv:") {
			a.log.Warn("the size of the cluster is unknown, so discovery is not asked; set ETCDINIT_SIZE in " + hostEnvFile + ", or --size")
			if cfg.finder = nil; len(cfg.endpoints) == 0 {
				cfg.endpoints = node.Etcd.OwnClientURLs()
			}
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
	}
	var err error
	if cfg.commands.Access, err = a.access(c.Context, c, cfg.commands.Etcd); err != nil {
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

// locate asks discovery once. It leaves half of the timeout for the cluster.
func (a *app) locate(ctx context.Context, cfg membersConfig) locate.Cluster {
	ctx, cancel := sleep.WithTimeout(ctx, cfg.timeout/2)
	defer cancel()
	defer a.showIfSlow(ctx, "discovery")()
	return locate.Discover(ctx, cfg.finder, cfg.endpoints, cfg.commands.Access)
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

func (a *app) runMembers(c *cli.Context) error {
	cfg, err := a.membersConfig(c)
	if err != nil {
		return err
	}
	ctx, cancel := sleep.WithTimeout(c.Context, cfg.timeout)
	defer cancel()
	at := a.locate(ctx, cfg)
	endWait := a.showIfSlow(ctx, "the members at "+strings.Join(at.Endpoints, ", "))
	report, err := health.Compare(ctx, health.Options{
		Peers: at.Peers, DiscoveryErr: at.Err, Endpoints: at.Endpoints, Commands: cfg.commands, Now: time.Now(),
		Connect:             func() (health.Cluster, error) { return at.Open(ctx, at.Endpoints) },
		ConnectWithoutLogin: func() (health.Cluster, error) { return etcdclient.Open(at.Endpoints, at.Access.WithoutLogin()) },
		HasLeader:           at.Access.HasLeader,
	})
	endWait()
	if err != nil {
		return err
	}
	return cmp.Or(a.printMembers(report), report.Err())
}

func (a *app) printMembers(r *health.Report) error {
	if a.asJSON {
		return a.printJSON(r)
	}
	if r.ClusterID != "" {
		fmt.Fprintln(a.Out, r.Summary())
	}
	t := a.table("NAME", "STATE", "ID", "PEER URL", "ROLE", "VERSION", "DB / QUOTA", "APPLIED", "ALARMS", "CERT EXPIRES")
	for _, m := range r.Members {
		t.row(memberCells(m)...)
	}
	if err := t.print(); err != nil {
		return err
	}
	for _, finding := range r.Findings() {
		if _, err := fmt.Fprint(a.Out, "\n"+findingText(finding)); err != nil {
			return unprinted(err)
		}
	}
	return nil
}

func memberCells(m health.Row) []string {
	var db, applied, expires string
	if m.Version != "" {
		db, applied = fmt.Sprintf("%.1f", float64(m.DBSize)/1e6), strconv.FormatUint(m.Applied, 10)
		if m.DBQuota > 0 {
			db += fmt.Sprintf(" / %.1f", float64(m.DBQuota)/1e6)
		}
		db += " MB"
	}
	if first := m.FirstExpiry(); !first.IsZero() {
		expires = first.Format(time.DateOnly)
	}
	urls := cmp.Or(strings.Join(m.PeerURLs, ","), strings.Join(m.RecordURLs, ","))
	if m.MemberName != "" {
		m.Name += " (" + m.MemberName + ")"
	}
	cells := []string{m.Name, string(m.State), m.ID, urls, m.Role, m.Version, db, applied, strings.Join(m.Alarms, ","), expires}
	for i := range cells {
		cells[i] = cmp.Or(cells[i], "-")
	}
	return cells
}

// findingText prints the commands without numbers, so that a whole line can be pasted.
func findingText(m exit.Message) string {
	lines := []string{m.Msg}
	for _, hint := range m.Hints {
		lines = append(lines, "hint: "+hint)
	}
	for _, command := range m.Commands {
		lines = append(lines, "  "+command)
	}
	return strings.Join(lines, "\n") + "\n"
}
