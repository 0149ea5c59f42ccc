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

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/drift"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/peerset"
	"github.com/etcdinit/etcdinit/internal/progress"
	"github.com/etcdinit/etcdinit/internal/repair"
	"github.com/etcdinit/etcdinit/internal/sleep"
)

func (a *app) membersCommand() *cli.Command {
	return &cli.Command{
		Name:  "members",
		Usage: "compare DNS with the running cluster; print the command that fixes each difference",
		Description: `Shows which members are in DNS, which are in the cluster, whether they are
healthy, and the command that fixes each difference. Changes nothing. To remove a
member, take out its DNS record, then run what this command prints.

   etcdinit members --config-file /etc/etcd/etcd.yaml --size 3
   etcdinit members --config-file /etc/etcd/etcd.yaml --size 5 -o json

Exit statuses: 0 DNS and the cluster agree; 34 they differ, or one of them did not
answer. Without --timeout, it asks for 30 seconds.`,
		Flags:  slices.Concat(etcdFlags(), discoveryFlags(), accessFlags("client `URL`s to ask instead of those in DNS"), []cli.Flag{outputFlag()}),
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
	commands  repair.Commands
	timeout   time.Duration
}

func (a *app) membersConfig(c *cli.Context) (membersConfig, error) {
	cfg := membersConfig{endpoints: endpoints(c), timeout: c.Duration("timeout")}
	if len(cfg.endpoints) == 0 || c.String("discovery") != "" || c.Int("size") != 0 {
		full, err := a.agentConfig(c, nil)
		cfg.finder = &peerset.Finder{Options: full.Discovery, Etcd: full.Etcd, Log: a.log, OnWait: a.progress.Show}
		cfg.commands = full.Commands
		return cfg, err
	}
	if cfg.timeout < 0 {
		return cfg, usage(fmt.Errorf("--timeout %s is negative; 0 = no limit", cfg.timeout))
	}
	etcd, err := a.etcdConfig(c, nil)
	if err != nil {
		return cfg, err
	}
	cfg.commands = repair.Commands{Etcd: etcd, Flags: givenFlags(c, etcd)}
	if cfg.commands.Access, err = a.access(c, etcd); err != nil {
		return cfg, usage(err)
	}
	return cfg, nil
}

// location is where the running cluster is to be asked.
type location struct {
	peers     []discovery.Peer // may be incomplete if err is set
	err       error            // of discovery
	endpoints []string
	access    etcdclient.Access // dials the addresses that discovery returned
}

// locate asks discovery once. It leaves half of the timeout for the cluster.
func (a *app) locate(ctx context.Context, cfg membersConfig) location {
	at := location{endpoints: cfg.endpoints, access: cfg.commands.Access}
	if cfg.finder != nil {
		ctx, cancel := sleep.WithTimeout(ctx, cfg.timeout/2)
		defer cancel()
		defer a.showIfSlow(ctx, "discovery")()
		var provider discovery.Provider
		if provider, at.err = cfg.finder.Open(); at.err == nil {
			at.peers, at.err = cfg.finder.PeersNow(ctx, provider, false)
		}
		if len(at.endpoints) == 0 {
			at.endpoints = cfg.finder.Endpoints(at.peers)
		}
	}
	book := &peerset.AddressBook{}
	book.Update(at.peers)
	at.access.Dial = book.Dial
	return at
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
	cfg, err := a.agentConfig(c, nil)
	if err != nil {
		return err
	}
	if !c.IsSet("timeout") {
		cfg.Timeout = 30 * time.Second
	}
	if a.progress.Live() {
		a.progress.Show(progress.Wait{For: "the answers of DNS and of the cluster", Left: cfg.Timeout, Next: cfg.Timeout})
	}
	report, err := drift.Compare(c.Context, drift.Options{
		Finder:    &peerset.Finder{Options: cfg.Discovery, Etcd: cfg.Etcd, Log: a.log, OnWait: a.progress.Show},
		Endpoints: endpoints(c), Connect: cfg.Connect, Commands: cfg.Commands, Timeout: cfg.Timeout,
	})
	a.progress.Clear()
	if err != nil {
		return err
	}
	return cmp.Or(a.printMembers(report), drift.Differs(report))
}

func (a *app) printMembers(r *drift.Report) error {
	if a.asJSON {
		return a.printJSON(r)
	}
	if r.ClusterID != "" {
		fmt.Fprintf(a.Out, "cluster %s, %d of %d voters are healthy\n", r.ClusterID, r.Healthy, r.Voters)
	}
	t := a.table("NAME", "STATE", "RECORD", "ID", "IN THE CLUSTER", "ROLE", "VERSION", "DB", "APPLIED")
	for _, m := range r.Members {
		db, applied := "-", "-"
		if m.Version != "" {
			db, applied = fmt.Sprintf("%.1f MB", float64(m.DBSize)/1e6), strconv.FormatUint(m.Applied, 10)
		}
		t.row(m.Name, string(m.State), cmp.Or(strings.Join(m.RecordURLs, ","), "-"), cmp.Or(m.ID, "-"), cmp.Or(strings.Join(m.PeerURLs, ","), "-"),
			cmp.Or(m.Role, "-"), cmp.Or(m.Version, "-"), db, applied)
	}
	if err := t.print(); err != nil {
		return err
	}
	for _, m := range r.Members {
		if m.Why == "" {
			continue
		}
		if _, err := fmt.Fprintf(a.Out, "\n%s: %s\n", m.Name, m.Why); err != nil {
			return unprinted(err)
		}
		on := ""
		if m.On != "" {
			on = "   # on " + m.On
		}
		for _, command := range m.Commands {
			fmt.Fprintf(a.Out, "  %s%s\n", command, on)
		}
	}
	return nil
}
