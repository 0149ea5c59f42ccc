package app

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/ops/auth"
	"github.com/etcdinit/etcdinit/internal/ops/locate"
)

func (a *app) authBootstrapCommand() command {
	return command{
		name:  "bootstrap",
		usage: "turn authentication on once, in a cluster that started empty with --enable-auth",
		description: `Run it beside etcd on every member, at every start. If init or exec had --enable-auth
when it seeded this member of a new, empty cluster, it waits for the quorum and does
what auth enable does. It notes that in the data directory, so a later run does not
undo an etcdctl auth disable. For every other member it does nothing.

   etcdinit auth bootstrap --config-file /etc/etcd/etcd.yaml --password-file /etc/etcd/root-password

Exit statuses: 0 done, or nothing to do; 20 root exists with another password; 34
with --check: not done yet; 40 etcd refused.`,
		flags: append(append(etcdFlags(), accessFlags("ignored: only this node's etcd is asked")...),
			&cli.BoolFlag{Name: "stay", Usage: "keep running afterwards until stopped (for a sidecar)"},
			&cli.BoolFlag{Name: "check", Usage: "change nothing, and fail if there is still something to do (for a probe)"},
			outputFlag()),
		run: a.runAuthBootstrap,

		mainFlags: []string{"config-file", "stay", "endpoints", "password-file", "user", "data-dir", "output"},
	}
}

func (a *app) runAuthBootstrap(c *cli.Context) error {
	if c.Args().Present() { // not shown: it may be the password
		return usageWithHints("auth bootstrap takes no arguments", seeHelp("auth bootstrap"))
	}
	etcd, err := a.etcdConfig(c)
	if err != nil {
		return err
	}
	if c.Bool("check") {
		return auth.Bootstrapped(etcd.DataDir)
	}
	var access etcdclient.Access
	connect := func(ctx context.Context) (auth.Cluster, []string, error) {
		local, err := locate.Own(ctx, etcd, access)
		if err != nil {
			return nil, etcd.OwnClientURLs(), err
		}
		cluster, err := etcdclient.Open(local, access)
		return cluster, local, err
	}
	result, err := auth.Bootstrap(c.Context, etcd.DataDir, auth.Options{Connect: connect, Log: a.log, OnWait: a.progress.Show},
		func() (string, error) {
			if access, err = a.access(c.Context, c, etcd); err != nil {
				return "", usage(err)
			}
			return takeRootPassword(&access)
		})
	if err != nil {
		return err
	}
	text := "there is nothing to do for this member"
	if result.Changed {
		text = "authentication is on now"
	}
	if err = a.print(result, text); err == nil && c.Bool("stay") {
		<-c.Done()
	}
	return err
}
