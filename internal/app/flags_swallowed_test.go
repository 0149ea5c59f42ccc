package app

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/testkit/lengthy"
)

// parseOnly parses a command line, and reports whether the command would have run.
func parseOnly(t *testing.T, line string) (ran bool, err error) {
	t.Helper()
	a := &app{Out: io.Discard, Err: io.Discard, args: strings.Fields("etcdinit " + line)}
	commands := a.commands()
	for _, cmd := range everyCommand(commands) {
		if cmd.run != nil {
			cmd.run = func(*cli.Context) error {
				ran = true
				return nil
			}
		}
	}
	program := a.program(commands)
	err = program.RunContext(t.Context(), flagsFirst(program, commands, a.args))
	return ran, err
}

// TestNoFlagSwallowsAnother leaves out the value of each flag of each command.
func TestNoFlagSwallowsAnother(t *testing.T) {
	lengthy.Skip(t)
	var lines []string
	for name, cmd := range everyCommand(new(app).commands()) {
		for _, f := range cmd.flags {
			word := "--" + f.Names()[0]
			if flagWords(cmd.flags, word) == 1 {
				continue
			}
			lines = append(lines, name+" "+word+" --log-format=console")
		}
	}
	slices.Sort(lines)
	cases := lengthy.Cases(t, len(lines)/10, len(lines))
	for i := range cases {
		line := lines[i*len(lines)/cases]
		if ran, err := parseOnly(t, line); ran || exit.Of(err) != exit.Config {
			t.Errorf("%s: ran %t, error %v", line, ran, err)
		}
	}
}

func TestSwallowedFlag(t *testing.T) {
	for line, refused := range map[string]bool{
		"init --etcd-version --dry-run":                   true,
		"init --etcd-version -dry-run":                    true,
		"init --etcd-version --size 3":                    true,
		"init --etcd-version --help":                      true,
		"init --etcd-version --data-dir=d":                true,
		"init --etcd-version --enable-pprof":              true,
		"init --cors --listen-self":                       true,
		"--log-level info exec --report --size 3 -- etcd": true,
		"members --name --data-dir=d":                     true,
		"members --user --dry-run remove a":               true,
		"snapshot save dir --metrics-file --keep=3":       true,

		"init --require-mark=--dry-run":                            false,
		"init --require-mark --no-such-flag":                       false,
		"init --require-mark dry-run":                              false,
		"init --dry-run --listen-self":                             false,
		"init --initial-cluster-token --initial-cluster-state=new": false,
		"init --cors --enable-pprof":                               false,
		"exec -- etcd --name --log-level=info":                     false,
		"exec --size 3 etcd --name --log-level=info":               false,
		"exec --etcd-version -- etcd --name --log-level=info":      false,
	} {
		ran, err := parseOnly(t, line)
		if ran == refused || (refused && !strings.Contains(exit.Describe(err).Msg, "has no value")) {
			t.Errorf("%s: ran %t, error %v", line, ran, err)
		}
	}
}
