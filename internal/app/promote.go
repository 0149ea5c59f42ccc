package app

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/ops/locate"
	"github.com/etcdinit/etcdinit/internal/ops/promotion"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/agent"
)

const detachFlag = "detach"

type promoteOptions struct {
	access   accessOptions
	wait     bool
	stay     bool
	noVerify bool
	beside   int
	detach   bool
	timeout  time.Duration
}

func (a *app) promoteCommand() command {
	var o promoteOptions
	const moreEndpoints = "more client `URL`s to ask, besides those in the data directory"
	return command{
		name:  "promote",
		usage: "make this node's learner a voter as soon as that is safe (while etcd runs)",
		description: `A node that joins a running cluster is a learner at first: it does not vote. This
command makes it a voter as soon as it has all data, most voters are reachable, the
cluster has no alarm, and its keys have the same hash as the voters' keys. It does
nothing if the member already votes, so you can run it after every start on every
node. It accepts and ignores the discovery flags of init.

   etcdinit promote --wait --config-file /etc/etcd/etcd.yaml

Exit statuses: 0 the member votes; 34 not yet; 40 the endpoints belong to several
clusters; 42 it was removed from the cluster; 45 its data differs, so it was removed
from the cluster (its disk is unchanged).`,
		flags: slices.Concat(etcdFlags(), ignoredDiscoveryFlags(), o.access.flags(moreEndpoints), []cli.Flag{
			&cli.BoolFlag{
				Name: "wait", Destination: &o.wait,
				Usage: "keep trying until the member votes", EnvVars: []string{"ETCDINIT_PROMOTE_WAIT"},
			},
			&cli.BoolFlag{
				Name: "stay", Destination: &o.stay,
				Usage: "like --wait, then keep running until stopped (for a sidecar)",
			},
			&cli.BoolFlag{
				Name: "no-verify", Destination: &o.noVerify,
				Usage: "do not compare the data with another member's",
			},
			&cli.IntFlag{
				Name: "beside", Destination: &o.beside,
				Usage: "`PID` of the etcd that started this command: the two end together", Hidden: true,
			},
			&cli.BoolFlag{
				Name: detachFlag, Destination: &o.detach,
				Usage: "start this command again without this flag, and exit", Hidden: true,
			},
			&cli.DurationFlag{
				Name: "timeout", Destination: &o.timeout,
				Usage: "with --wait: give up after `DURATION`; 0 = no limit",
			},
			outputFlag(),
		}),
		run: func(c *cli.Context) error { return a.runPromote(c, &o) },

		mainFlags: []string{
			"config-file", "wait", "stay", "endpoints", "no-verify", "password-file", "user", "size", "discovery", "timeout",
		},
		hostFiles: hostFilesUnlessConfigured,
		inherits:  slices.Concat(tlsSettings(), loginSettings(), []string{"endpoints"}),
	}
}

// ignoredDiscoveryFlags let one set of flags work for every command. They read no variables, and
// --timeout is not among them, because that of promote has no default and no variable.
func ignoredDiscoveryFlags() []cli.Flag {
	var flags []cli.Flag
	for _, f := range new(discoveryOptions).flags(0) {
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

func (a *app) runPromote(c *cli.Context, o *promoteOptions) error {
	if o.detach {
		_, err := a.startSelf(slices.DeleteFunc(slices.Clone(a.args[1:]), func(arg string) bool { return arg == "--"+detachFlag }))
		return err
	}
	var beside *os.Process // on Linux, it cannot come to mean another process with the same ID
	if pid := o.beside; pid > 0 {
		beside, _ = os.FindProcess(pid) // it never fails on Unix, and there is no exec elsewhere
	}
	etcd, err := a.etcdConfig(c)
	if err != nil {
		return err
	}
	access, err := a.access(c.Context, &o.access, etcd)
	if err != nil {
		return usage(err)
	}
	ctx, stop := promotion.WhileRunning(c.Context, beside)
	cfg := promotion.Options{
		Etcd: etcd, Endpoints: o.access.endpoints(), NoVerify: o.noVerify,
		Wait: o.wait || o.stay, Timeout: o.timeout,
		Log: a.log, OnWait: a.progress.Show,
		Connect: locate.Target{Endpoints: o.access.endpoints(), Node: etcd, Access: access}.ConnectToStored(ctx),
		Peers: func() (promotion.Hasher, error) {
			return etcdclient.NewPeers(etcdclient.AccessOf(etcd.PeerTLS, etcd.PeerListeners()))
		},
	}
	began := time.Now()
	changed, id, err := promotion.Run(ctx, cfg)
	stop()
	a.progress.Clear()
	if errors.Is(err, promotion.ErrEtcdGone) {
		a.log.Info("etcd has exited, so its promotion stops; the next start resumes it")
		return nil
	}
	if exit.ReasonOf(err) == exit.ReasonLearnerNotOurs && o.stay { // a sidecar must not fail
		exit.Describe(err).Warn(a.log)
		<-c.Done()
		return nil
	}
	if err != nil {
		promotion.EndRemoved(beside, err, a.log)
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
	if err != nil || !o.stay {
		return err
	}
	<-c.Done()
	return nil
}

// accessOptions say how to reach a running cluster. A command without these flags still has their
// variables: see accessSettings.
type accessOptions struct {
	urls         cli.StringSlice
	caFile       string
	certFile     string
	keyFile      string
	user         string
	password     string
	passwordFile string
	skipVerify   *bool // It is nil if the command lacks the flag.
}

// endpoints returns the endpoints that were given.
func (o *accessOptions) endpoints() []string { return withoutEmpty(o.urls.Value()) }

// endpoints is accessOptions.endpoints for the code that runs before any command.
func endpoints(c *cli.Context) []string { return withoutEmpty(c.StringSlice("endpoints")) }

// withoutEmpty returns the values of a list flag. An empty variable gives that flag one empty value.
func withoutEmpty(values []string) []string {
	return slices.DeleteFunc(slices.Clone(values), func(value string) bool { return value == "" })
}

// flags returns the flags that fill o, with etcdctl's names. endpoints is the help for --endpoints.
func (o *accessOptions) flags(endpoints string) []cli.Flag {
	o.skipVerify = new(bool)
	return []cli.Flag{
		&cli.StringSliceFlag{
			Name: "endpoints", Destination: &o.urls,
			Usage: endpoints, EnvVars: []string{"ETCDINIT_ENDPOINTS", "ETCDCTL_ENDPOINTS"},
		},
		&cli.StringFlag{
			Name: "cacert", Destination: &o.caFile,
			Usage: "CA `FILE` for the client ports (default: etcd's own)", EnvVars: []string{"ETCDINIT_CACERT"},
		},
		&cli.StringFlag{
			Name: "cert", Destination: &o.certFile,
			Usage: "client certificate `FILE` (default: etcd's own)", EnvVars: []string{"ETCDINIT_CERT"},
		},
		&cli.StringFlag{
			Name: "key", Destination: &o.keyFile,
			Usage: "key `FILE` of the client certificate (default: etcd's own)", EnvVars: []string{"ETCDINIT_KEY"},
		},
		&cli.StringFlag{
			Name: "user", Destination: &o.user,
			Usage: "`NAME[:PASSWORD]`, if the cluster has authentication on", EnvVars: []string{"ETCDINIT_USER"},
		},
		&cli.StringFlag{
			Name: "password", Usage: "`PASSWORD` of the user; with it, --user is only the name", EnvVars: []string{"ETCDINIT_PASSWORD"},
			Destination: &o.password,
		},
		&cli.StringFlag{
			Name: "password-file", Usage: "read the password from `FILE`; the default user is then root",
			EnvVars:     []string{"ETCDINIT_PASSWORD_FILE"},
			Destination: &o.passwordFile,
		},
		&cli.BoolFlag{
			Name: skipVerify, Usage: "accept any certificate at the client ports (unsafe: anyone can answer)",
			EnvVars:     []string{"ETCDINIT_INSECURE_SKIP_TLS_VERIFY", "ETCDCTL_INSECURE_SKIP_TLS_VERIFY"},
			Destination: o.skipVerify,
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

// startSelf starts this program, and does not wait for it.
func (a *app) startSelf(args []string) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	child := exec.Command(self, args...) //nolint:noctx // no context survives the exec of etcd
	child.Env, child.Stdout, child.Stderr = a.Environ, os.Stderr, os.Stderr
	err = child.Start()
	return child, err
}

// promoteBeside starts a promotion that ends with this process, which is about to become etcd. If it
// fails, the member stays a learner and no data is at risk. etcd reaps no children, so the promotion is
// started by a child that exits at once. The init process then adopts it.
func (a *app) promoteBeside(cfg agent.Config, r *agent.Result) {
	if !r.Learner {
		return
	}
	// A learner that was added by hand knows no voter's client URL, and its promotion is the operator's.
	if !r.Joined && (cfg.Discovery.FromInitialCluster() || a.lookupEnv("ETCDINIT_ENDPOINTS")+a.lookupEnv("ETCDCTL_ENDPOINTS") == "") {
		a.log.Info("this learner was not added by etcdinit, and stays one until etcdctl member promote is run")
		return
	}
	args := append(promoteArgs(cfg.Etcd), "--beside", strconv.Itoa(os.Getpid()))
	child, err := a.startSelf(append(slices.Clip(args), "--"+detachFlag))
	if err == nil {
		err = child.Wait()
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
