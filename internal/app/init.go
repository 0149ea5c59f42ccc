package app

import (
	"fmt"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/agent"
)

func (a *app) initCommand() *cli.Command {
	return &cli.Command{
		Name:  "init",
		Usage: "prepare this node's data directory, or keep the data that are there",
		Description: `Finds the members, works out which of them this node is, and writes what etcd
needs to start as that member. If the directory already holds this member's data,
init keeps them and needs no DNS. In every other case it changes nothing and says
why. It never deletes data.

   # the same on every node; etcd.yaml says discovery-srv: example.org
   etcdinit init --config-file /etc/etcd/etcd.yaml --size 3 --config-out /run/etcd/etcd.yaml

   # only print what it would do
   etcdinit init --config-file /etc/etcd/etcd.yaml --size 3 --dry-run

   # systemd, ExecStartPre: etcd.service reads EnvironmentFile=-/run/etcdinit/env
   etcdinit init --discovery-srv example.org --size 3 --env-file /run/etcdinit/env --data-dir /var/lib/etcd --listen-peer-urls http://0.0.0.0:2380 --listen-client-urls http://0.0.0.0:2379

To join a running cluster, init calls its client ports. It uses $ETCDINIT_CACERT,
$ETCDINIT_CERT, $ETCDINIT_KEY and $ETCDINIT_USER (name:password), otherwise
etcdctl's $ETCDCTL_* variables, otherwise etcd's own certificate.

Exit statuses: 0 done. 30 to 34: retry (30 peers incomplete, 31 write failed, 32
directory busy, 33 plugin failed, 34 peers disagree). A human must act on 20
(configuration), 40 (unusable answer), 41 (this node is not found, or found
twice), 42 (unsafe: the cluster already runs), 43 (another member's data) and 44
(damaged data).`,
		Flags: slices.Concat(etcdFlags(), discoveryFlags(), seedFlags(), []cli.Flag{
			&cli.BoolFlag{Name: "dry-run", Usage: "print the plan; write nothing but the --report"},
			outputFlag(),
		}),
		Action: a.runInit,
	}
}

func (a *app) runInit(c *cli.Context) error {
	cfg, err := a.agentConfig(c, nil)
	if err != nil {
		return err
	}
	if err := a.checkLaunch(&cfg, nil); err != nil {
		return err
	}
	r, err := agent.Init(c.Context, cfg, c.Bool("dry-run"))
	if err != nil {
		return err
	}
	a.progress.Clear()
	a.metrics.result = r
	if unreported := a.writeReport(r); unreported != nil {
		return fmt.Errorf("%w; everything else is done (%s): the next run continues from there", unreported, r.Message)
	}
	text := r.Message
	if r.Plan != nil && c.Bool("dry-run") {
		text = planText(r) + text
	}
	return a.print(r, text)
}

// planText says what would be written. The cluster ID of a birth depends on disks that are
// unknown until all members are there.
func planText(r *agent.Result) string {
	text := r.Plan.String()
	if _, rest, ok := strings.Cut(text, ","); ok && r.ClusterID == "" {
		return "cluster (it gets its ID when all members agree)," + rest
	}
	return text
}
