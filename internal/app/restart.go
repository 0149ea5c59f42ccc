package app

import (
	"cmp"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/start/decision"
)

func (o *startOptions) restartCheckFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "restart-check", Value: string(decision.CheckAll), EnvVars: []string{"ETCDINIT_RESTART_CHECK"}, Category: groupSafe,
		Usage:       "`MODE` of the check before etcd opens existing data: all (the disk and the peers), local (the disk alone) or off",
		Destination: &o.restartCheck,
	}
}

func (o *startOptions) readRestartCheck() (decision.RestartCheck, error) {
	switch check := decision.RestartCheck(cmp.Or(o.restartCheck, string(decision.CheckAll))); check {
	case decision.CheckAll, decision.CheckLocal, decision.CheckOff:
		return check, nil
	default:
		return "", usage(fmt.Errorf("--restart-check %q is not all, local or off", check))
	}
}

func (o *startOptions) etcdVersionFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "etcd-version", EnvVars: []string{"ETCDINIT_ETCD_VERSION"}, Category: groupSafe,
		Usage:       "`VERSION` of the etcd that will run here, to refuse data that it cannot use (exec asks etcd itself)",
		Destination: &o.etcdVersion,
	}
}
