package app

import (
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/fixcmd"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/agent"
)

// logRemainingSteps logs what init leaves to the operator, and exec would do itself. These are no
// warnings, because init cannot see whether the unit or the pod already does it.
func logRemainingSteps(log *zap.Logger, cfg *agent.Config, r *agent.Result) {
	var steps []exit.Message
	if r.ConfigOut == "" && r.EnvFile == "" {
		steps = append(steps, neededSettings(cfg.Etcd, r.Handoff))
	}
	if r.Learner {
		commands := cfg.Commands
		commands.Etcd = cfg.Etcd
		steps = append(steps, neededPromotion(commands, r))
	}
	for _, m := range steps {
		log.Info(m.Msg, zap.Inline(m))
	}
}

// neededSettings lists the settings of a handoff that no file has received.
func neededSettings(etcd *etcdconf.Config, h etcdconf.Handoff) exit.Message {
	m := exit.Message{Msg: "etcd needs these settings, because neither --config-out nor --env-file passes them on"}
	for _, f := range etcd.Needed(h) {
		m.Details = append(m.Details, exit.Detail("--"+f.Name, f.Value))
	}
	if h.Bootstraps {
		m.Note = "The state is new, because etcd takes part in a bootstrap that members without etcdinit have begun."
		return m
	}
	m.Note = "The state existing is for etcd only, and never for init, which would then not bootstrap. " +
		"It keeps an etcd with a wrong data directory from starting a cluster of its own."
	return m
}

// neededPromotion explains that a learner does not become a voter by itself.
func neededPromotion(commands fixcmd.Commands, r *agent.Result) exit.Message {
	m := exit.Message{
		Msg:      r.Name + " is a learner, and needs etcdinit promote to become a voter",
		Note:     "Until then it does not count for the quorum, and may keep other nodes from joining.",
		Hints:    []string{"unless a sidecar or the unit already does so, run this here when etcd has started:"},
		Commands: []string{commands.Promote()},
	}
	if !r.Joined { // Its data directory names no voter that promote could ask.
		m.Hints = []string{"when etcd has started, run etcdinit promote here with the --endpoints of a voter"}
		m.Commands = nil
	}
	return m
}
