package agent

import (
	"slices"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// loggedRules runs all nodes at once, and returns the rules in each one's debug log. It leaves out the
// waits and the repeated requests for a round, whose number depends on timing.
func loggedRules(t *testing.T, nodes []*node) [][]decision.Rule {
	t.Helper()
	var runs []*running
	var logs []*observer.ObservedLogs
	for _, n := range nodes {
		core, log := observer.New(zap.DebugLevel)
		logs = append(logs, log)
		runs = append(runs, n.start(t, func(c *Config) { c.Log = zap.New(core) }))
	}
	allOK(t, runs)
	rules := make([][]decision.Rule, len(nodes))
	for i, log := range logs {
		opened := false
		for _, entry := range log.FilterMessage("decided").All() {
			fields := entry.ContextMap()
			asks := fields["step"] == decision.StepOpenBarrier.String()
			if fields["step"] == decision.StepWait.String() || (asks && opened) {
				continue
			}
			opened = opened || asks
			rule, _ := fields["rule"].(string)
			rules[i] = append(rules[i], decision.Rule(rule))
		}
	}
	return rules
}

// TestOrderOfDecisions runs the bootstrap and the restart that doc.go describes.
func TestOrderOfDecisions(t *testing.T) {
	t.Parallel()
	bootstrap := []decision.Rule{
		decision.RuleFindPlan, decision.RuleOpenBarrier, decision.RuleAllPeersPresent,
		decision.RuleAllAgree, decision.RuleAllCommitted, decision.RuleHandOver,
	}
	restart := []decision.Rule{decision.RuleDiscover, decision.RuleRestartAsk, decision.RuleKeepData}
	nodes := newLab(t, 3).nodes(t)
	for _, want := range [][]decision.Rule{bootstrap, restart} {
		for i, got := range loggedRules(t, nodes) {
			if k := slices.Index(got, decision.RulePeerReleased); k >= 0 { // a peer was faster
				got[k] = decision.RuleAllCommitted
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s has decided %q, want %q", nodes[i].name, got, want)
			}
		}
	}
}
