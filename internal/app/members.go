package app

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/drift"
	"github.com/etcdinit/etcdinit/internal/peerset"
	"github.com/etcdinit/etcdinit/internal/progress"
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
		Action: a.runMembers,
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
