package agent

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/etcdinit/etcdinit/internal/start/decision"
)

func readText(t *testing.T, paths ...string) string {
	t.Helper()
	var text strings.Builder
	for _, path := range paths {
		data, err := os.ReadFile(path)
		must(t, err)
		text.Write(data)
	}
	return text.String()
}

// documentedRules returns the rules that a section of doc.go lists, in their order.
func documentedRules(t *testing.T, heading string) (rules []decision.Rule) {
	t.Helper()
	paths, err := filepath.Glob("../decision/*.go")
	must(t, err)
	declarations := readText(t, paths...)
	_, section, _ := strings.Cut(readText(t, "doc.go"), "\n# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n# ")
	for _, row := range regexp.MustCompile(`(?m)^\t(Rule\w+) +(".*")`).FindAllStringSubmatch(section, -1) {
		value := regexp.MustCompile(`\t` + row[1] + ` +Rule = (".*")`).FindStringSubmatch(declarations)
		if len(value) < 2 || value[1] != row[2] {
			t.Fatalf("doc.go names %s %s, which package decision does not declare", row[1], row[2])
		}
		rule, err := strconv.Unquote(value[1])
		must(t, err)
		rules = append(rules, decision.Rule(rule))
	}
	return rules
}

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

// TestDocListsTheDecisions compares doc.go with a real bootstrap and a real restart.
func TestDocListsTheDecisions(t *testing.T) {
	t.Parallel()
	nodes := newLab(t, 3).nodes(t)
	for _, heading := range []string{"A bootstrap", "A restart"} {
		want := documentedRules(t, heading)
		for i, got := range loggedRules(t, nodes) {
			if k := slices.Index(got, decision.RulePeerReleased); k >= 0 { // a peer was faster
				got[k] = decision.RuleAllCommitted
			}
			if len(got) == 0 || !slices.Equal(got, want) {
				t.Errorf("%s: %s has decided %q, but doc.go lists %q", heading, nodes[i].name, got, want)
			}
		}
	}
}

// TestDocNamesTheFunctions checks that each function in doc.go's call chains is in the file beside it.
func TestDocNamesTheFunctions(t *testing.T) {
	t.Parallel()
	rows := regexp.MustCompile(`(?m)^\t(\w+) +(\S+\.go)\b`).FindAllStringSubmatch(readText(t, "doc.go"), -1)
	if len(rows) == 0 {
		t.Fatal("doc.go has no call chains")
	}
	for _, row := range rows {
		name, path := row[1], row[2]
		declaration := regexp.MustCompile(`(?m)^func (\([^)]*\) )?` + name + `\(`)
		if !declaration.MatchString(readText(t, filepath.Join("..", "..", "..", path))) {
			t.Errorf("doc.go names the function %s in %s, which does not declare it", name, path)
		}
	}
}
