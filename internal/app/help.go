package app

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/urfave/cli/v2"
)

const helpAll = "help-all"

// fewFlags: a command with at most this many flags shows them all in --help.
const fewFlags = 12

// mainFlags are the flags that matter most to a reader of the help, the most important ones
// first. --help shows the first ten that a command has.
func mainFlags() []string {
	return []string{
		"keep", "keep-for", "min-age", "compress", "age-recipient", // only snapshot save has these
		"min-free", "compact", // only defrag has these
		"config-file", "down-to", "wait", "stay", "endpoints", "no-verify", "password-file", "user", "size", "discovery", "as-member", "rebirth",
		"if-running", "restore-snapshot", "timeout", "self-ip", "config-out", "env-file", "dry-run",
		"data-dir", "report", "probe", "deep", "output",
	}
}

// groupOf returns the heading under which the help lists a command. urfave/cli sorts the headings.
func groupOf(command string) string {
	switch command {
	case "exec", "init", "members", "snapshot", "defrag", "auth":
		return "daily"
	case "rescue", "inspect", "verify", "withdraw":
		return "disaster"
	}
	return "other"
}

// shortHelp gives a command --help-all, and one with many flags a short --help.
func (a *app) shortHelp(c *cli.Command, fullName string) {
	flags := slices.Clone(c.Flags)
	every := &cli.BoolFlag{Name: helpAll, Usage: "show every flag", Hidden: true}
	c.Flags = append(c.Flags, every)
	run := c.Action
	c.Action = func(ctx *cli.Context) error {
		if !ctx.Bool(helpAll) {
			return run(ctx)
		}
		var text strings.Builder
		text.WriteString(helpHead(c, fullName))
		for _, category := range categories(flags) {
			text.WriteString("\n" + category.name + "\n" + flagTable(category.flags))
		}
		_, err := fmt.Fprint(a.Out, text.String())
		return unprinted(err)
	}
	if len(flags) <= fewFlags {
		return
	}
	byName := make(map[string]cli.Flag)
	for _, f := range flags {
		byName[f.Names()[0]] = f // Names runs a regular expression, and this runs at every start
	}
	var short []cli.Flag
	for _, name := range mainFlags() {
		if f, ok := byName[name]; ok && len(short) < 10 {
			short = append(short, f)
		}
	}
	c.CustomHelpTemplate = quoted(helpHead(c, fullName) + "\nFLAGS:\n" + flagTable(append(short, every)))
}

// helpHead is the text above the flags.
func helpHead(c *cli.Command, name string) string {
	head := fmt.Sprintf("NAME:\n   etcdinit %s - %s\n\nUSAGE:\n   etcdinit %s\n\nDESCRIPTION:\n   %s\n", name, c.Usage,
		strings.TrimSpace(name+" [flags] "+c.ArgsUsage), strings.ReplaceAll(c.Description, "\n", "\n   "))
	return strings.ReplaceAll(head, "\n   \n", "\n\n")
}

// quoted is a template that prints text as it is.
func quoted(text string) string { return strings.ReplaceAll(text, "{{", `{{"{{"}}`) }

type category struct {
	name  string
	flags []cli.Flag
}

// categories sorts flags by their heading; flags without one come first.
func categories(flags []cli.Flag) []category {
	list := []category{{name: "FLAGS:"}}
	for _, f := range flags {
		name := "FLAGS:"
		if in, ok := f.(cli.CategorizableFlag); ok && in.GetCategory() != "" {
			name = in.GetCategory()
		}
		i := slices.IndexFunc(list, func(c category) bool { return c.name == name })
		if i < 0 {
			list, i = append(list, category{name: name}), len(list)
		}
		list[i].flags = append(list[i].flags, f)
	}
	return slices.DeleteFunc(list, func(c category) bool { return len(c.flags) == 0 })
}

// flagTable has a line for each flag, with its default if that is useful.
func flagTable(flags []cli.Flag) string {
	nothing := regexp.MustCompile(` ?\(default: (false|0|"")\)`)
	var text strings.Builder
	w := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, f := range flags {
		fmt.Fprintln(w, "   "+nothing.ReplaceAllString(f.String(), ""))
	}
	if err := w.Flush(); err != nil {
		return err.Error() // writing to a strings.Builder never fails
	}
	return text.String()
}
