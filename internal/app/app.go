// Package app is the command line. It reads flags and variables, runs one command, and prints its
// result or error with secrets removed. Run returns the exit status.
package app

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
	"go.uber.org/zap"
	"golang.org/x/term"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/discovery/dns"
	"github.com/etcdinit/etcdinit/discovery/execplugin"
	"github.com/etcdinit/etcdinit/discovery/file"
	"github.com/etcdinit/etcdinit/discovery/http"
	"github.com/etcdinit/etcdinit/discovery/srv"
	"github.com/etcdinit/etcdinit/discovery/static"
	"github.com/etcdinit/etcdinit/internal/base/panics"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/progress"
	"github.com/etcdinit/etcdinit/internal/report/redact"
)

// IO has the streams and the environment of a run.
type IO struct {
	Out, Err io.Writer
	Environ  []string
	Version  string // set by the linker; "": use the build information
	Revision string // the same for the commit
	// ConfigDir and its parent have the files that a command reads if it is given no configuration. With "",
	// none are read.
	ConfigDir string
	// Setenv, if it is set, passes a variable from those files on to libraries and plugins.
	Setenv func(name, value string) error
}

// app is one run of the program.
type app struct {
	IO
	args     []string // the command line, with the program's base name
	log      *zap.Logger
	json     bool   // log as JSON lines
	asJSON   bool   // print the result as JSON
	unknown  string // a command that does not exist and for which help was requested
	report   string // file for the JSON report, also for errors
	dataDir  string // the data directory of this run; "" while it is unknown
	walDir   string
	snapshot string // the snapshot to start with
	registry discovery.Registry
	progress *progress.Display
	metrics  metrics
	secrets  redact.Secrets // Out, Err, the log and the report are filtered by them
	command  command        // the running command

	warnedOfObjections bool

	usesHostFiles bool              // the command was given no configuration, and has looked for the host's
	onHost        bool              // it has found some
	fromManifest  bool              // etcd's settings are those of a static pod
	hostVariables map[string]string // those variables in Environ that come from there
}

// Run runs one command line to its end and returns the exit status.
func Run(ctx context.Context, args []string, world IO) (status exit.Status) {
	a := &app{
		IO:   world,
		args: slices.Clone(args),
		log:  zap.NewNop(),
		registry: discovery.Registry{
			"srv":    srv.New,
			"dns":    dns.New,
			"static": static.New,
			"file":   file.New,
			"http":   http.New,
			"https":  http.New,
			"exec":   execplugin.New,
		},
	}
	if len(args) > 0 {
		a.args[0] = filepath.Base(args[0])
	}
	a.findSecrets()
	defer func() {
		if value := recover(); value != nil {
			bug := panics.Of(value)
			status = exit.Bug
			a.progress.Clear()
			a.fail(&exit.Error{
				Status: status, Msg: fmt.Sprint("bug: ", bug.Value), Hints: []string{"please report this bug with all of these lines"},
				Details: strings.Split(strings.ReplaceAll(bug.Stack, "\t", "  "), "\n"),
			}, status)
		}
	}()
	// After "--", urfave/cli completes nothing, and would run the command instead.
	if n := len(args); n > 0 && args[n-1] == "--generate-bash-completion" && slices.Contains(args, "--") {
		return exit.Done
	}
	commands := a.commands()
	program := a.program(commands)
	err := program.RunContext(ctx, flagsFirst(program, commands, args))
	if err == nil && a.unknown != "" {
		err = a.noCommand(a.unknown)
	}
	a.progress.Clear()
	status = exit.Of(err)
	a.endMetrics(status, exit.ReasonOf(err))
	if err != nil {
		a.fail(err, status)
	}
	return status
}

// findSecrets filters the output by the secrets in the command line and the environment.
func (a *app) findSecrets() {
	a.secrets = redact.Find(a.args, a.Environ)
	a.Out, a.Err = redact.Writer{W: unfiltered(a.Out), Secrets: a.secrets}, redact.Writer{W: unfiltered(a.Err), Secrets: a.secrets}
}

// noCommand is the error for an unknown command, such as "restore" or "snapshot restore".
func (a *app) noCommand(name string) error {
	return usageWithHints("no such command: "+name, append(a.suggestCommand(name), seeHelp(""))...)
}

// fail reports an error once: as a log line for machines, or as text for a human. The report and
// systemd's status line get it too.
func (a *app) fail(err error, status exit.Status) {
	m := exit.Describe(err)
	m.Commands = a.nextSteps(err)
	if len(m.Hints) == 0 && exit.Refusal(err) == nil {
		m.Hints = defaultHints(exit.ReasonOf(err))
	}
	m.Hints = append(a.unitHints(err), m.Hints...)
	o := outcome{Message: m.Msg, Status: status, Reason: exit.ReasonOf(err), Details: m.Evidence(), Hints: m.Hints, Commands: m.Commands}
	facts := zap.Skip()
	if e := exit.Refusal(err); e != nil && e.Facts != nil {
		o.Facts, facts = e.Facts, zap.Reflect("facts", e.Facts)
	}
	if a.report != "" && o.Reason != exit.ReasonReport { // the report cannot describe its own failure
		if rerr := a.saveReport(o); rerr != nil {
			a.log.Warn("cannot write the report", zap.Error(rerr))
		}
	}
	progress.NotifyFailure(a.secrets.Text(m.Msg))
	if a.json {
		m.Commands = nil // an error always has this field, even if it is empty
		a.log.Error(m.Msg, zap.Int("status", int(status)), zap.String("reason", string(o.Reason)),
			zap.Inline(m), zap.Strings("commands", o.Commands), facts)
		return
	}
	prefix := "etcdinit: "
	if a.rich() && a.lookupEnv("NO_COLOR") == "" {
		prefix = "\x1b[31metcdinit:\x1b[0m "
	}
	fmt.Fprint(a.Err, prefix+m.Text())
	// A wrong setting is named by its message, and the manual has no advice for a bug or a signal.
	if status >= exit.Incomplete && status <= exit.Differs {
		fmt.Fprintf(a.Err, "see: status %d, reason %s, in the manual's troubleshooting.md\n", status, o.Reason)
	}
}

func (a *app) cli() *cli.App { return a.program(a.commands()) }

// program returns the command line with these top-level commands.
func (a *app) program(commands []command) *cli.App {
	var built []*cli.Command
	for _, cmd := range commands {
		built = append(built, a.buildTopLevel(cmd))
	}
	return &cli.App{
		Name:      "etcdinit",
		Usage:     "bootstrap, check, heal, back up and restore an etcd cluster",
		UsageText: "etcdinit COMMAND [flags]",
		Description: `etcdinit runs in front of etcd. It checks or prepares this node's data directory,
and then becomes etcd. The members come from etcd's initial-cluster or from DNS.

   # on every node, in front of etcd's own command line
   etcdinit exec -- etcd --config-file /etc/etcd/etcd.yaml

   # without flags, these read /etc/etcd/etcd.yaml and /etc/etcd/etcdinit.env
   etcdinit members
   etcdinit snapshot save /var/backups/etcd/snapshots

Flags and ETCD_* variables of etcd mean the same here. Most other flags have an
ETCDINIT_* variable.`,
		Version:              readVersions(a.Version, a.Revision).Version,
		EnableBashCompletion: true,
		Writer:               a.Out,
		ErrWriter:            a.Err,
		ExitErrHandler:       func(*cli.Context, error) {},
		OnUsageError: func(_ *cli.Context, err error, _ bool) error {
			if flag, ok := unknownFlag(err); ok {
				return usageWithHints("flag --"+flag+" is not allowed before the command", "flags come after the command: etcdinit COMMAND --"+flag)
			}
			return usage(err)
		},
		Flags: logFlags("ETCDINIT_LOG_LEVEL", "ETCDINIT_LOG_FORMAT"),
		Before: func(c *cli.Context) error {
			// An error in the command's flags already needs the command's log format.
			a.command = findCommand(commands, c.Args().First())
			return a.prepare(c)
		},
		CommandNotFound: func(c *cli.Context, name string) {
			if a.unknown = name; len(c.Command.Subcommands) > 0 && c.Command.Name != c.App.Name {
				a.unknown = c.Command.Name + " " + name
			}
		},
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return a.noCommand(c.Args().First())
			}
			return cli.ShowAppHelp(c)
		},
		Commands: built,
	}
}

// logFlags are allowed before the command, where they have variables, and after it.
func logFlags(level, format string) []cli.Flag {
	flag := func(name, usage, env string) cli.Flag {
		f := &cli.StringFlag{Name: name, Usage: usage, Category: "logging:"}
		if env != "" {
			f.EnvVars = []string{env}
		}
		return f
	}
	return []cli.Flag{
		flag("log-level", "debug, info, warn or error (default: info)", level),
		flag("log-format", "console or json (default: console; json for init and exec without a terminal)", format),
	}
}

// prepare makes the logger, and reads -o, before any command runs.
func (a *app) prepare(c *cli.Context) error {
	given := func(name string) string {
		for _, at := range c.Lineage() {
			if value := at.String(name); value != "" {
				return value
			}
		}
		return ""
	}
	format := given("log-format")
	if format == "" {
		format = "console"
		if a.command.logsJSON && !isTerminal(a.Err) {
			format = "json"
		}
	}
	a.progress = progress.NewDisplay(unfiltered(a.Err), a.rich() && format != "json")
	a.progress.SetRedactor(a.secrets.Text)
	log, err := newLogger(cmp.Or(given("log-level"), "info"), format, redact.Writer{W: a.progress, Secrets: a.secrets})
	if err != nil {
		return usage(err)
	}
	a.log, a.json = log, format == "json"
	a.progress.SetLogger(log)
	output := c.String("output")
	if a.asJSON = output == "json"; !a.asJSON && output != "table" && output != "" {
		return usage(fmt.Errorf("-o %q is not table or json", output))
	}
	return nil
}

// unfiltered returns the stream behind the filter for secrets.
func unfiltered(w io.Writer) io.Writer {
	if filter, ok := w.(redact.Writer); ok {
		return filter.W
	}
	return w
}

func isTerminal(w io.Writer) bool {
	f, ok := unfiltered(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// rich reports whether standard error is a terminal that understands escape sequences.
func (a *app) rich() bool { return isTerminal(a.Err) && a.lookupEnv("TERM") != "dumb" }

// lookupEnv reads from the given environment.
func (a *app) lookupEnv(name string) string {
	for _, kv := range a.Environ {
		if value, ok := strings.CutPrefix(kv, name+"="); ok {
			return value
		}
	}
	return ""
}

// usage is the error for a command line that cannot be run.
func usage(err error) error {
	return &exit.Error{Status: exit.Config, Reason: exit.ReasonUsage, Err: err}
}

// usageWithHints is a usage error with those of the hints that are not empty.
func usageWithHints(cause string, hints ...string) error {
	hints = slices.DeleteFunc(hints, func(hint string) bool { return hint == "" })
	return &exit.Error{Status: exit.Config, Reason: exit.ReasonUsage, Msg: cause, Hints: hints}
}

func seeHelp(command string) string {
	return "see " + strings.TrimSpace("etcdinit "+command) + " --help"
}
