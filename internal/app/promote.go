package app

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/agent"
	"github.com/etcdinit/etcdinit/internal/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
	"github.com/etcdinit/etcdinit/internal/promotion"
	"github.com/etcdinit/etcdinit/internal/sleep"
)

func (a *app) promoteCommand() *cli.Command {
	const moreEndpoints = "more client `URL`s to ask, besides those in the data directory"
	return &cli.Command{
		Name:  "promote",
		Usage: "make this node's learner a voter as soon as that is safe (while etcd runs)",
		Description: `A node that joins a running cluster is a learner at first: it does not vote. This
command makes it a voter as soon as it has all data, most voters are reachable, the
cluster has no alarm, and its keys have the same hash as the voters' keys. It does
nothing if the member already votes, so you can run it after every start on every
node. It accepts and ignores the discovery flags of init.

   etcdinit promote --wait --config-file /etc/etcd/etcd.yaml

Exit statuses: 0 the member votes; 34 not yet; 42 it was removed from the cluster;
45 its data differs, so it was removed from the cluster (its disk is unchanged).`,
		Flags: slices.Concat(etcdFlags(), ignoredDiscoveryFlags(), accessFlags(moreEndpoints), []cli.Flag{
			&cli.BoolFlag{Name: "wait", Usage: "keep trying until the member votes", EnvVars: []string{"ETCDINIT_PROMOTE_WAIT"}},
			&cli.BoolFlag{Name: "stay", Usage: "like --wait, then keep running until stopped (for a sidecar)"},
			&cli.BoolFlag{Name: "no-verify", Usage: "do not compare the data with another member's"},
			&cli.IntFlag{Name: "beside", Usage: "`PID` of the etcd that started this command: the two end together", Hidden: true},
			&cli.DurationFlag{Name: "timeout", Usage: "with --wait: give up after `DURATION`; 0 = no limit"},
			outputFlag(),
		}),
		Action: a.runPromote,
	}
}

// ignoredDiscoveryFlags let one set of flags work for every command. They read no variables, and
// --timeout is not among them, because that of promote has no default and no variable.
func ignoredDiscoveryFlags() []cli.Flag {
	var flags []cli.Flag
	for _, f := range discoveryFlags() {
		name := f.Names()[0]
		if name == "timeout" {
			continue
		}
		if _, isBool := f.(*cli.BoolFlag); isBool {
			flags = append(flags, &cli.BoolFlag{Name: name, Hidden: true})
		} else {
			flags = append(flags, &cli.StringFlag{Name: name, Hidden: true})
		}
	}
	return flags
}

func (a *app) runPromote(c *cli.Context) error {
	etcd, err := a.etcdConfig(c, nil)
	if err != nil {
		return err
	}
	access, err := a.access(c.Context, c, etcd)
	if err != nil {
		return usage(err)
	}
	cfg := promotion.Options{
		Etcd: etcd, Endpoints: endpoints(c), NoVerify: c.Bool("no-verify"),
		Wait: c.Bool("wait") || c.Bool("stay"), Timeout: c.Duration("timeout"),
		Log: a.log, OnWait: a.progress.Show,
		Connect: access.Connect,
		Peers: func() (promotion.Hasher, error) {
			return etcdclient.NewPeers(etcdclient.AccessOf(etcd.PeerTLS, etcd.PeerListeners()))
		},
	}
	began := time.Now()
	ctx, stop := whileChildOf(c.Context, c.Int("beside"))
	changed, id, err := promotion.Run(ctx, cfg)
	stop()
	a.progress.Clear()
	if errors.Is(err, errParentGone) {
		a.log.Info("etcd has exited, so its promotion stops; the next start resumes it")
		return nil
	}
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

var errParentGone = errors.New("the parent process has exited")

// parentInterval is how often a promotion checks that its etcd still runs.
const parentInterval = 200 * time.Millisecond

// whileChildOf returns a context that ends with errParentGone when pid is no longer the parent of
// this process. Some supervisors signal only etcd, and each restart would leave a promotion behind.
// Nothing is watched if pid is 0.
func whileChildOf(parent context.Context, pid int) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(parent)
	var watching sync.WaitGroup
	if pid != 0 {
		watching.Go(func() {
			for os.Getppid() == pid {
				if sleep.For(ctx, parentInterval) != nil {
					return
				}
			}
			cancel(errParentGone)
		})
	}
	return ctx, func() {
		cancel(nil)
		watching.Wait()
	}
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
	a.log.Warn("this member was removed from its cluster: ending its etcd, so that it is started again",
		zap.Int("pid", pid), zap.NamedError("problem", perr))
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
		&cli.StringFlag{
			Name: "password", Usage: "`PASSWORD` of the user; with it, --user is only the name", EnvVars: []string{"ETCDINIT_PASSWORD"},
		},
		&cli.StringFlag{
			Name: "password-file", Usage: "read the password from `FILE`; the default user is then root",
			EnvVars: []string{"ETCDINIT_PASSWORD_FILE"},
		},
		&cli.BoolFlag{
			Name: skipVerify, Usage: "accept any certificate at the client ports (unsafe: anyone can answer)",
			EnvVars: []string{"ETCDINIT_INSECURE_SKIP_TLS_VERIFY", "ETCDCTL_INSECURE_SKIP_TLS_VERIFY"},
		},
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

// promoteBeside starts a promotion as a child of this process, which is about to become etcd. The
// promotion ends with that etcd. If it fails, the member stays a learner and no data is at risk.
func (a *app) promoteBeside(cfg agent.Config, r *agent.Result) {
	if !r.Learner {
		return
	}
	args := promoteArgs(cfg.Etcd)
	self, err := os.Executable()
	if err == nil {
		args = append(args, "--beside", strconv.Itoa(os.Getpid()))
		child := exec.Command(self, args...) //nolint:noctx // no context survives the exec of etcd
		child.Env, child.Stdout, child.Stderr = a.Environ, os.Stderr, os.Stderr
		err = child.Start()
	}
	if err != nil {
		exit.Message{
			Msg: "cannot start the promotion, so this member stays a learner", Details: []string{exit.Detail("error", err.Error())},
			Hints: []string{"promote it once etcd runs:"}, Commands: []string{cfg.Commands.Promote()},
		}.Warn(a.log)
		return
	}
	a.log.Info("promoting this learner beside etcd", zap.Strings("args", args))
}
