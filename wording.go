package etcdinit

import (
	"regexp"
	"slices"
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/redact"
)

// commandOnly is a pattern of the command's flags and variables that have no field in Config.
const commandOnly = `ETCDINIT_[A-Z]|--(bootstrap-quorum|dns-server|endpoints|interface|listen-self|` +
	`password-file|plugin-dir|require-mark|resolv-conf|restart-check|restore-|without)`

// wording adapts the command's messages to a caller of this package. It puts the fields of Config in the
// place of flags, and removes secrets.
type wording struct {
	secrets redact.Secrets
	fields  *strings.Replacer
}

// newWording returns the wording for a call whose printed commands end in flags.
func newWording(secrets redact.Secrets, flags string) wording {
	// At each position, the first pair that matches is used.
	return wording{secrets: secrets, fields: strings.NewReplacer(
		// Printed commands and etcd's own flags stay as they are.
		flags, flags,
		"etcdinit promote --", "etcdinit promote --",
		"--discovery-srv", "--discovery-srv",

		"set --discovery-srv DOMAIN, --discovery URL,", "set Config.Provider, Config.Source,",
		"set --discovery URL", "set Config.Provider or Config.Source",
		"--discovery=", "Config.Source ",
		"--discovery", "Config.Source",
		"--size or ETCDINIT_SIZE", "Config.Size",
		"--etcd-version", "Config.EtcdVersion",
		"--size N", "Config.Size",
		"--size", "Config.Size",
		"--if-running=join (ETCDINIT_IF_RUNNING=join)", "Config.IfRunning = Join",
		"--if-running=replace (ETCDINIT_IF_RUNNING=replace)", "Config.IfRunning = Replace",
		"--if-running=join", "Config.IfRunning = Join",
		"--if-running=replace", "Config.IfRunning = Replace",
		"--if-running", "Config.IfRunning",
		"--replace-after", "Config.ReplaceAfter",
		"--timeout", "Config.Timeout",
		"--self-name", "Config.SelfName",
		"--self-ip", "Config.SelfIP",
		"--config-out", "Config.ConfigOut",
		"etcdinit init or etcdinit exec", "Init",
		"etcdinit promote", "Promote",
	)}
}

func (w wording) text(text string) string { return w.fields.Replace(w.secrets.Text(text)) }

// message rewords m, and marks the hints that only the command can follow.
func (w wording) message(m exit.Message) exit.Message {
	return exit.Message{
		Msg:      w.text(m.Msg),
		Details:  mapped(m.Details, w.text),
		Note:     w.text(m.Note),
		Hints:    mapped(m.Hints, w.hint),
		Commands: mapped(m.Commands, w.secrets.Text),
	}
}

func (w wording) hint(hint string) string {
	reworded := w.text(hint)
	if regexp.MustCompile(commandOnly).MatchString(reworded) {
		return "with the command etcdinit, " + w.secrets.Text(hint)
	}
	return reworded
}

func mapped(lines []string, change func(string) string) []string {
	changed := make([]string, len(lines))
	for i, line := range lines {
		changed[i] = change(line)
	}
	return changed
}

// wrap returns a core that rewords each entry and passes it to core.
func (w wording) wrap(core zapcore.Core) zapcore.Core { return rewordingCore{Core: core, wording: w} }

type rewordingCore struct {
	zapcore.Core
	wording wording
}

func (c rewordingCore) With(fields []zapcore.Field) zapcore.Core {
	return c.wording.wrap(c.Core.With(c.reworded(fields)))
}

func (c rewordingCore) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if !c.Enabled(entry.Level) {
		return checked
	}
	return checked.AddCore(entry, c)
}

// Write repeats the check, because the caller's core may sample entries or route them by level.
func (c rewordingCore) Write(entry zapcore.Entry, fields []zapcore.Field) error {
	entry.Message = c.wording.text(entry.Message)
	c.Core.Check(entry, nil).Write(c.reworded(fields)...)
	return nil
}

func (c rewordingCore) reworded(fields []zapcore.Field) []zapcore.Field {
	fields = slices.Clone(fields)
	for i, f := range fields {
		switch value := f.Interface.(type) {
		case exit.Message:
			fields[i].Interface = c.wording.message(value)
		case error:
			fields[i] = zap.String(f.Key, c.wording.text(value.Error()))
		default:
			fields[i].String = c.wording.text(f.String)
		}
	}
	return fields
}
