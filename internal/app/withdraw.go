package app

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/agent"
)

func (a *app) withdrawCommand() *cli.Command {
	return &cli.Command{
		Name:  "withdraw",
		Usage: "undo a seed whose cluster can never start",
		Description: `A seed belongs to the disks that were there when it was written. If one of them
is lost before the cluster has started, the other members wait for it without end.
This command moves such a seed aside, so that the next init starts from the
beginning. It deletes nothing.

It first proves that no client can have written anything. For that, every other
member must answer: keep init running on the other nodes while you withdraw on
this one, then do the same there.

   etcdinit withdraw --config-file /etc/etcd/etcd.yaml --size 3

Exit statuses: 0 done; 34 not proven in time; 43 there is no pending seed.`,
		Flags:  slices.Concat(etcdFlags(), discoveryFlags(), []cli.Flag{outputFlag()}),
		Action: a.runWithdraw,
	}
}

func (a *app) runWithdraw(c *cli.Context) error {
	cfg, err := a.agentConfig(c, nil)
	if err != nil {
		return err
	}
	aside, err := agent.Withdraw(c.Context, cfg.Node)
	a.progress.Clear()
	if err != nil {
		return err
	}
	return a.print(struct {
		Aside []string `json:"aside"`
	}{aside}, "withdrawn: the seed is in "+strings.Join(aside, " and in ")+"; keep it until etcd runs on every node")
}
