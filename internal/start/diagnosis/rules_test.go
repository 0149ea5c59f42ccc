package diagnosis

import (
	"testing"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

func TestEveryRuleIsWorded(t *testing.T) {
	unused := wordings()
	for _, row := range decision.NewTable() {
		w := unused[row.Rule]
		delete(unused, row.Rule)
		if waits := row.Step == decision.StepWait; waits != (w.wait != nil) {
			t.Errorf("rule %q: waits is %t, but has a wait in rules.go is %t", row.Rule, waits, !waits)
		}
		if ends := row.Status != exit.Done; ends != (w.refusal != nil) {
			t.Errorf("rule %q: can end a run is %t, but has a refusal in rules.go is %t", row.Rule, ends, !ends)
		}
	}
	for rule := range unused {
		t.Errorf("rules.go words %q, which the decision table lacks", rule)
	}
}

func TestUnwordedRefusalIsABug(t *testing.T) {
	e := newFacts(t, "a", "a").Refusal(decision.Outcome{Step: decision.StepRefuse, Rule: "new", Status: exit.Unsafe})
	if e.Reason != exit.ReasonBug || e.Status != exit.Unsafe {
		t.Errorf("reason %s, status %d", e.Reason, e.Status)
	}
}
