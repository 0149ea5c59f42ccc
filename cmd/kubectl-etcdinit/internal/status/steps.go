package status

import (
	"path"
	"slices"

	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/lists"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podspec"
	"github.com/etcdinit/etcdinit/cmd/kubectl-etcdinit/internal/podstate"
)

// podFacts are what status shows of a pod, and what the next step depends on.
type podFacts struct {
	name            string
	node            string // "" unless it is scheduled
	description     string
	state           podstate.State
	needsCancel     bool
	hasCommitted    bool   // it refuses to start for that reason
	hasStartedEtcd  bool   // etcd's container is running
	defersToBackups bool   // it is empty, and its backup settings allow no new cluster
	mayBeDead       bool   // it is ready, but its kubelet has not responded
	isCutOff        bool   // it is empty, and finds no running cluster although most pods are ready
	logCommand      string // shows the starter's log; set with isCutOff
}

// mayOnlyLackQuorum reports whether the pod is in the state of a healthy member whose peers are down.
func (p podFacts) mayOnlyLackQuorum() bool { return p.state == podstate.Waiting && p.hasStartedEtcd }

// nextSteps says which command to run next.
func nextSteps(t podspec.Task, pods []podFacts, commandLine func(...string) string) []string {
	step := func(condition string, command ...string) string { return condition + ":\n  " + commandLine(command...) }
	unready := lists.Filter(pods, func(p podFacts) bool { return p.state != podstate.Ready })
	hasQuorum := len(pods)-len(unready) > len(pods)/2
	committed := lists.Filter(unready, func(p podFacts) bool { return p.hasCommitted })
	// In a rollout, one pod is missing for a moment.
	isRestarting := func(p podFacts) bool {
		return p.state.IsRestarting() || p.state == podstate.Missing && len(unready) == 1
	}
	restarting := lists.Filter(unready, isRestarting)
	down := lists.Filter(unready, func(p podFacts) bool { return !isRestarting(p) && (hasQuorum || !p.mayOnlyLackQuorum()) })
	replaceable := lists.Filter(down, func(p podFacts) bool { return !p.isCutOff })
	mayBeDead := lists.Filter(pods, func(p podFacts) bool { return p.mayBeDead })
	isQuorumInDoubt := hasQuorum && len(pods)-len(unready)-len(mayBeDead) <= len(pods)/2
	awaitsRestart := len(restarting) > 0 && (len(down) == 0 || !hasQuorum && len(pods)-len(down) > len(pods)/2)
	switch {
	case len(pods) == 0:
		return []string{"The StatefulSet has no replicas."}
	case t.Exists():
		what := "A recovery"
		if t.Container == podspec.RestoreContainer {
			what = "A restore of " + path.Base(t.Snapshot)
		}
		return []string{what + " is unfinished.", step("To finish it", t.Command()), step("To give it up", "cancel")}
	case slices.ContainsFunc(pods, func(p podFacts) bool { return p.needsCancel }):
		return []string{step("Some pods still have a restore or a recovery that the StatefulSet no longer has. To restart them", "cancel")}
	case len(unready) == 0:
		return []string{"All pods are ready."}
	case !slices.ContainsFunc(pods, func(p podFacts) bool { return !p.defersToBackups }):
		return []string{
			"All volumes are empty, and the backup settings allow no new cluster.",
			`If this cluster has never run, follow "Start without backups" in the manual's install-kubernetes.md.`,
			step("Otherwise check that the pods have the right PVCs. If all data is lost", "restore"),
		}
	case isQuorumInDoubt:
		doubt := "The node of " + mayBeDead[0].name + " may have just failed, so the quorum is unknown."
		return []string{step(doubt+" Check again in a minute", "status")}
	case awaitsRestart && restarting[0].state == podstate.Missing:
		return []string{restarting[0].name + " does not exist, which lasts only a moment in a rollout. Otherwise run the command in its line."}
	case awaitsRestart:
		return []string{step(restarting[0].name+" is restarting. Check again in a minute", "status")}
	case hasQuorum && len(committed) > 0:
		return []string{step(committed[0].name+" has committed to a procedure that the other members have given up. To repair it",
			"replace", committed[0].name)}
	case hasQuorum && len(replaceable) > 0:
		name := replaceable[0].name
		return []string{step("Most pods are ready. If the volume of "+name+" is empty, damaged or lost", "replace", name)}
	case hasQuorum:
		return []string{"Most pods are ready, but " + down[0].name + " cannot reach them, and a new volume would not help. " +
			"Fix the cause that its log shows:\n  " + down[0].logCommand}
	case len(committed) > 0:
		return []string{
			committed[0].name + " has committed to a restore or a recovery that did not finish.",
			step("If it was a restore, and the cluster has had no quorum since then", "restore"), step("Otherwise", "recover"),
		}
	}
	return []string{
		"Too few pods are ready for a quorum. First bring back any member that is down but has its data.",
		step("If that is not enough, and at least one volume is intact", "recover"), step("If no volume is intact", "restore"),
	}
}
