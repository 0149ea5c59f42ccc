package app

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/agent"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/promotion"
)

func (a *app) promoteCommand() *cli.Command {
	return &cli.Command{
		Name:  "promote",
		Usage: "make this node's learner a voter as soon as that is safe (while etcd runs)",
		Description: `A node that joins a running cluster is a learner at first: it does not vote. This
command makes it a voter as soon as it has all data, most voters answer, none of
those has an alarm, and its data have the same hash as another member's. It does
nothing if the member already votes, so you can run it after every start on every
node.

   etcdinit promote --wait --config-file /etc/etcd/etcd.yaml

Exit statuses: 0 the member votes; 34 not yet; 42 it was removed from the cluster;
45 its data differ, so it was removed from the cluster (its disk is unchanged).`,
		Flags: slices.Concat(etcdFlags(), accessFlags("more client `URL`s to ask, besides those in the data directory"), []cli.Flag{
			&cli.BoolFlag{Name: "wait", Usage: "keep trying until the member votes", EnvVars: []string{"ETCDINIT_PROMOTE_WAIT"}},
			&cli.BoolFlag{Name: "stay", Usage: "like --wait, then keep running until stopped (for a sidecar)"},
			&cli.BoolFlag{Name: "no-verify", Usage: "do not compare the data with another member's"},
			&cli.IntFlag{Name: "beside", Usage: "`PID` of the etcd that started this: it is ended if its member was removed", Hidden: true},
			&cli.DurationFlag{Name: "timeout", Usage: "with --wait: give up after `DURATION`; 0 = no limit"},
			outputFlag(),
		}),
		Action: a.runPromote,
	}
}

func (a *app) runPromote(c *cli.Context) error {
	etcd, err := a.etcdConfig(c, nil)
	if err != nil {
		return err
	}
	access, err := a.access(c, etcd)
	if err != nil {
		return usage(err)
	}
	cfg := promotion.Options{
		Etcd: etcd, Endpoints: endpoints(c), Wait: c.Bool("wait") || c.Bool("stay"), Timeout: c.Duration("timeout"), NoVerify: c.Bool("no-verify"),
		Log: a.log, OnWait: a.progress.Show,
		Connect: access.Connect,
		Peers: func() (promotion.Hasher, error) {
			return etcdclient.NewPeers(etcdclient.AccessOf(etcd.PeerTLS, etcd.PeerListeners()))
		},
	}
	began := time.Now()
	changed, id, err := promotion.Run(c.Context, cfg)
	a.progress.Clear()
	if err != nil {
		a.endRemoved(c.Int("beside"), err)
		return err
	}
	text := fmt.Sprintf("member %s of cluster %s votes", id.MemberID, id.ClusterID)
	if changed {
		text += fmt.Sprintf(" (promoted after %s)", time.Since(began).Round(time.Millisecond))
	}
	err = a.print(struct {
		MemberID  string `json:"memberID"`
		ClusterID string `json:"clusterID"`
		Changed   bool   `json:"changed"`
	}{id.MemberID.String(), id.ClusterID.String(), changed}, text)
	if err != nil || !c.Bool("stay") {
		return err
	}
	<-c.Done()
	return nil
}

// endRemoved ends the parent etcd if its member was removed. An etcd that was removed before it
// started never finds that out: it would keep running, and its supervisor would not restart it.
func (a *app) endRemoved(pid int, err error) {
	if pid == 0 || pid != os.Getppid() || exit.Reason(err) != "removed" {
		return
	}
	end := os.Kill
	if pid == 1 { // process 1 ignores SIGKILL; after SIGTERM its status would be 0, and "restart: on-failure" would not restart it
		end = syscall.SIGQUIT
	}
	etcd, perr := os.FindProcess(pid)
	if perr == nil {
		perr = etcd.Signal(end)
	}
	a.log.Warn("this member was removed from its cluster: ending its etcd, so that it is started again", zap.Int("pid", pid), zap.NamedError("problem", perr))
}

// endpoints are those that were given; an empty variable gives none.
func endpoints(c *cli.Context) []string {
	return slices.DeleteFunc(c.StringSlice("endpoints"), func(url string) bool { return url == "" })
}

// accessFlags say how to reach a running cluster, with etcdctl's names.
func accessFlags(endpoints string) []cli.Flag {
	return []cli.Flag{
		&cli.StringSliceFlag{Name: "endpoints", Usage: endpoints, EnvVars: []string{"ETCDINIT_ENDPOINTS", "ETCDCTL_ENDPOINTS"}},
		&cli.StringFlag{Name: "cacert", Usage: "CA `FILE` for the client ports (default: etcd's own)", EnvVars: []string{"ETCDINIT_CACERT"}},
		&cli.StringFlag{Name: "cert", Usage: "client certificate `FILE` (default: etcd's own)", EnvVars: []string{"ETCDINIT_CERT"}},
		&cli.StringFlag{Name: "key", Usage: "key `FILE` of the client certificate (default: etcd's own)", EnvVars: []string{"ETCDINIT_KEY"}},
		&cli.StringFlag{Name: "user", Usage: "`NAME[:PASSWORD]`, if the cluster has authentication on", EnvVars: []string{"ETCDINIT_USER"}},
		&cli.StringFlag{Name: "password", Usage: "`PASSWORD` of the user; with it, --user is only the name", EnvVars: []string{"ETCDINIT_PASSWORD"}},
		&cli.BoolFlag{Name: skipVerify, Usage: "accept any certificate at the client ports (unsafe: anyone can answer)", EnvVars: []string{"ETCDINIT_INSECURE_SKIP_TLS_VERIFY", "ETCDCTL_INSECURE_SKIP_TLS_VERIFY"}},
	}
}

// promoteArgs is the command line that promotes the member of this configuration.
func promoteArgs(etcd *etcdconf.Config) []string {
	args := []string{"promote", "--wait"}
	if etcd.File != "" {
		args = append(args, "--config-file", etcd.File)
	}
	for _, f := range etcd.Given() {
		args = append(args, "--"+f.Name+"="+f.Value)
	}
	return args
}

// promoteBeside starts a promotion that outlives this process, which is about to become etcd:
// a learner stays without a vote until it is promoted. If the promotion fails, no data are at
// risk.
func (a *app) promoteBeside(cfg agent.Config, r *agent.Result) {
	if !r.Learner {
		return
	}
	args := promoteArgs(cfg.Etcd)
	self, err := os.Executable()
	if err == nil {
		args = append(args, "--beside", strconv.Itoa(os.Getpid()))
		child := exec.Command(self, args...) //nolint:noctx // this program, which outlives this process on purpose
		child.Env, child.Stdout, child.Stderr = a.Environ, os.Stderr, os.Stderr
		err = child.Start()
	}
	if err != nil {
		a.log.Warn("this member stays a learner until you run etcdinit promote", zap.Error(err))
		return
	}
	a.log.Info("promoting this learner beside etcd", zap.Strings("args", args))
}
