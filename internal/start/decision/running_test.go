package decision

import (
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/barrier"
)

// runnings is everything that a running cluster can say: each fact alone, and the pairs that
// matter.
func runnings() []Running {
	list := []Running{
		{},
		{Asked: true, Denied: true},
		{Asked: true, Retryable: true, Mine: NewLearner, OnDisk: true},
		{Asked: true, Several: true, Mine: OldVoter},
		{Invited: true},
		{Asked: true, Invited: true},
		{Asked: true, Invited: true, Mine: OldLearner},
		{Asked: true, BehindSnapshot: true},
		{Asked: true, BehindSnapshot: true, Dead: true},
		{Asked: true, Dead: true},
		{Asked: true, Dead: true, Retryable: true},
		{Asked: true, Dead: true, Mine: OldVoter},
		{Asked: true, UnknownMembers: true},
		{Asked: true, UnknownMembers: true, Recent: true},
		{Asked: true, Mine: OldLearner, OnDisk: true, Ours: true},
		{Asked: true, Mine: OldLearner, OnDisk: true, Ours: true, Answers: true},
		{Asked: true, Mine: OldVoter, OnDisk: true, Ours: true},
		{Asked: true, WrongVersion: true},
		{Asked: true, UnknownMembers: true, WrongVersion: true, Mine: OldVoter, Few: true},
		{Asked: true, Mine: OldVoter, Few: true, Healthy: true, GraceElapsed: true},
		{Asked: true, Mine: OldVoter},
		{Asked: true, Mine: OldVoter, GraceElapsed: true},
		{Asked: true, Mine: OldVoter, Healthy: true},
		{Asked: true, Mine: OldVoter, Healthy: true, GraceElapsed: true},
		{Asked: true, Mine: OldVoter, Healthy: true, GraceElapsed: true, Full: true},
		{Asked: true, Mine: OldVoter, Healthy: true, Full: true},
		{Asked: true, Mine: NewLearner, Retryable: true, Full: true},
		{Asked: true, Mine: NewLearner, Retryable: true, WrongVersion: true},
		{Asked: true, Mine: OldVoter, Healthy: true, GraceElapsed: true, Voters: 4, OthersLost: 1},
		{Asked: true, Mine: OldVoter, Healthy: true, GraceElapsed: true, Voters: 5, OthersLost: 1},
		{Asked: true, Mine: OldVoter, Healthy: true, GraceElapsed: true, Voters: 6, OthersLost: 2},
		{Asked: true, JustRemoved: true, Voters: 4, OthersLost: 1},
		{Asked: true, JustRemoved: true, Voters: 3},
		{Asked: true, Voters: 4, OthersLost: 1},
		{Asked: true, Mine: OldLearner, Answers: true},
		{Asked: true, Mine: NewLearner, OnDisk: true, Localhost: true, Proved: true},
		{Asked: true, Mine: NewLearner, OnDisk: true, Proved: true, Late: true},
		{Asked: true, Mine: NewLearner, OnDisk: true, Proved: true, CanCopy: true},
		{Asked: true, Mine: NewLearner, OnDisk: true, CanCopy: true},
		{Asked: true, Mine: NewLearner, OnDisk: true, Late: true},
	}
	for mine := Absent; mine <= OldVoter; mine++ {
		list = append(list, Running{Asked: true, Mine: mine}, Running{Asked: true, Mine: mine, OnDisk: true},
			Running{Asked: true, Mine: mine, Full: true})
	}
	return list
}

// running: an etcd runs that does not belong to the roster that I propose.
func (e *expectation) running() (Step, exit.Status, Rule) {
	r, join, replace := &e.in.Running, e.in.Policy.IfRunning != "", e.in.Policy.IfRunning == Replace
	unwanted := !join && !r.Invited && e.added == 0
	if secondVoter := len(e.longest) == 2 && e.listStarted == 0; secondVoter && (unwanted || r.Retryable) {
		return StepRefuse, 42, RuleVoterOwed
	}
	if unwanted {
		return StepRefuse, 42, RuleRunning
	}
	if e.in.View.Self == barrier.Duplicate {
		return e.wait(34, RuleDuplicate)
	}
	if !r.Asked {
		return StepPoll, 0, RulePoll
	}
	if r.Several {
		return e.wait(42, RuleSeveral)
	}
	if r.Denied {
		return StepRefuse, 20, RuleDenied
	}
	if r.BehindSnapshot {
		return e.wait(42, RuleBehindSnapshot)
	}
	if r.Dead && join {
		return StepRemoveLearner, 0, RuleDead
	}
	if r.Retryable && !r.WrongVersion && !r.Full {
		return e.wait(34, RuleRetryable)
	}
	switch {
	case r.Mine == NewVoter:
		return StepRefuse, 42, RuleNewVoter
	case r.Mine == OldVoter && !replace:
		return StepRefuse, 42, RuleLost
	case r.UnknownMembers && r.Recent:
		return e.wait(40, RuleStaleDiscovery)
	case r.UnknownMembers:
		return StepRefuse, 40, RuleUnknownMembers
	case r.WrongVersion:
		return StepRefuse, 20, RuleWrongVersion
	}
	switch r.Mine {
	case OldVoter:
		switch {
		case r.Few:
			return StepRefuse, 42, RuleFew
		case r.Full:
			return StepRefuse, 20, RuleQuota
		case r.OthersLost > 0 && (r.Voters < 5 || 2*(r.OthersLost+1) >= r.Voters):
			return e.wait(34, RuleTooManyLost)
		case !r.Healthy:
			return e.wait(34, RuleUnhealthy)
		case !r.GraceElapsed:
			return e.wait(34, RuleGracePeriod)
		}
		return e.admit(RuleReplaceLostVoter)
	case OldLearner:
		switch {
		case r.Answers:
			return StepRefuse, 42, RuleLearnerRuns
		case !join:
			return StepRefuse, 42, RuleLearnerRefuse
		}
		return e.admit(RuleLearnerLost)
	case NewLearner:
		return e.admit(RuleTaken)
	case Absent, NewVoter:
	}
	if !join && !r.Invited {
		return StepRefuse, 42, RuleUnlisted
	}
	if r.JustRemoved && r.OthersLost > 0 && !r.Full {
		return e.wait(34, RuleOthersFirst)
	}
	return e.admit(RuleAddLearner)
}

func (e *expectation) admit(rule Rule) (Step, exit.Status, Rule) {
	if e.in.Running.Full {
		return StepRefuse, 20, RuleQuota
	}
	return StepAddLearner, 0, rule
}

// joining: the seed of an added learner, on which no etcd has run.
func (e *expectation) joining() (Step, exit.Status, Rule) {
	in, r := e.in, &e.in.Running
	switch {
	case in.Discovered == DiscoveredUnasked:
		return StepFind, 0, RuleDiscover
	case in.Discovered == DiscoveredOther:
		return StepRefuse, 43, RuleForeignDisk
	case !in.Asked:
		return StepOpenBarrier, 0, RuleJoinOpenBarrier
	case !r.Asked:
		return StepPoll, 0, RuleJoinPoll
	case r.Denied:
		return StepRefuse, 20, RuleJoinDenied
	case r.Retryable, r.Several:
		return e.wait(34, RuleJoinRetryable)
	case !r.OnDisk:
		return StepSetAside, 0, RuleJoinGone
	case r.Mine == OldLearner && r.Ours && !r.Answers:
		return StepKeep, 0, RuleJoinBegan
	case r.Mine != NewLearner:
		return StepRefuse, 42, RuleJoinStarted
	case r.Localhost:
		return StepGiveUp, 40, RuleLocalhost
	case r.Proved && r.CanCopy:
		return StepCopy, 0, RuleCopyDatabase
	case r.Proved:
		return StepRelease, 0, RuleProved
	case r.Late:
		return StepGiveUp, 40, RuleUnreached
	}
	return e.wait(34, RuleJoinWait)
}
