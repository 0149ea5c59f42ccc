package app

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/testkit/golden"
)

const (
	flagsBegin = "<!-- flags: written by make generate -->\n"
	flagsEnd   = "<!-- end of flags -->"
)

// TestReadmeFlags compares the table of flags in docs/flags.md with the commands.
func TestReadmeFlags(t *testing.T) {
	const path = "../../docs/flags.md"
	readme, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, ok := bytes.Cut(readme, []byte(flagsBegin))
	if !ok {
		t.Fatalf("docs/flags.md has no line %q", flagsBegin)
	}
	got, after, ok := bytes.Cut(rest, []byte(flagsEnd))
	if !ok {
		t.Fatalf("docs/flags.md has no line %q", flagsEnd)
	}
	want := readmeTable(t)
	if string(got) == want {
		return
	}
	if !golden.Update() {
		t.Errorf("docs/flags.md does not list the flags as they are; run make generate\ngot:\n%s\nwant:\n%s", got, want)
		return
	}
	updated := bytes.Join([][]byte{before, []byte(flagsBegin), []byte(want), []byte(flagsEnd), after}, nil)
	if err := os.WriteFile(path, updated, 0o644); err != nil {
		t.Fatal(err)
	}
}

func readmeTable(t *testing.T) string {
	t.Helper()
	var etcd, ours strings.Builder
	seen := map[string]bool{}
	program := (&app{log: zap.NewNop()}).cli()
	for _, f := range program.Flags {
		seen[f.Names()[0]] = true // each command has them too, without their variables
	}
	var lists [][]cli.Flag
	for _, c := range program.Commands {
		lists = append(lists, c.Flags)
	}
	for _, c := range program.Commands {
		for _, sub := range c.Subcommands {
			lists = append(lists, sub.Flags)
		}
	}
	for i, flags := range append(lists, program.Flags) {
		for _, f := range flags {
			name := f.Names()[0]
			doc, ok := f.(cli.DocGenerationFlag)
			if v, shown := f.(cli.VisibleFlag); shown && !v.IsVisible() {
				continue
			}
			if !ok || name == "help" || name == helpAll || i < len(lists) && seen[name] {
				continue
			}
			seen[name] = true
			if in, ok := f.(cli.CategorizableFlag); ok && in.GetCategory() == groupEtcd {
				fmt.Fprintf(&etcd, "`--%s` ", name)
				continue
			}
			variable := ""
			if vars := doc.GetEnvVars(); len(vars) > 0 {
				variable = "`" + vars[0] + "`"
			}
			usage := strings.NewReplacer("`", "", "|", "\\|").Replace(doc.GetUsage())
			if values, commands := flagDefaults(program, name); len(values) > 1 {
				usage += " (the default depends on the command: " + describeDefaults(values, commands) + ")"
			} else if d := defaultText(doc); d != "" {
				usage += " (default " + d + ")"
			}
			fmt.Fprintf(&ours, "| `--%s` | %s | %s |\n", name, variable, usage)
		}
	}
	return "\netcd's own, each also as its `ETCD_*` variable: " + strings.TrimSpace(etcd.String()) +
		".\n\n| flag | variable | meaning |\n|---|---|---|\n" + ours.String() + "\n"
}

// defaultText returns the default of a flag, or "" if that is the zero value.
func defaultText(f cli.DocGenerationFlag) string {
	text := strings.Trim(f.GetDefaultText(), `"`)
	if text == "false" || text == "0" {
		return ""
	}
	return text
}

// flagDefaults returns the distinct defaults of a flag, and for each the commands that have it.
func flagDefaults(program *cli.App, name string) (values []string, commands map[string][]string) {
	commands = map[string][]string{}
	add := func(command string, flags []cli.Flag) {
		for _, f := range flags {
			doc, ok := f.(cli.DocGenerationFlag)
			if !ok || f.Names()[0] != name {
				continue
			}
			value := defaultText(doc)
			if commands[value] == nil {
				values = append(values, value)
			}
			commands[value] = append(commands[value], "`"+command+"`")
		}
	}
	for _, c := range program.Commands {
		add(c.Name, c.VisibleFlags())
		for _, sub := range c.Subcommands {
			add(c.Name+" "+sub.Name, sub.VisibleFlags())
		}
	}
	return values, commands
}

func describeDefaults(values []string, commands map[string][]string) string {
	var parts []string
	for _, value := range values {
		parts = append(parts, cmp.Or(value, "none")+" for "+strings.Join(commands[value], ", "))
	}
	return strings.Join(parts, "; ")
}
