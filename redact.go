package etcdinit

import (
	"slices"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/redact"
)

// redactMessage returns m without the secrets.
func redactMessage(secrets redact.Secrets, m exit.Message) exit.Message {
	m.Msg = secrets.Text(m.Msg)
	m.Note = secrets.Text(m.Note)
	for _, lines := range []*[]string{&m.Details, &m.Hints, &m.Commands} {
		*lines = slices.Clone(*lines)
		for i, line := range *lines {
			(*lines)[i] = secrets.Text(line)
		}
	}
	return m
}

// redactingCore removes the secrets from each entry, and passes it to the caller's core.
type redactingCore struct {
	zapcore.Core
	secrets redact.Secrets
}

func (c redactingCore) With(fields []zapcore.Field) zapcore.Core {
	return redactingCore{Core: c.Core.With(c.redacted(fields)), secrets: c.secrets}
}

func (c redactingCore) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if !c.Enabled(entry.Level) {
		return checked
	}
	return checked.AddCore(entry, c)
}

// Write repeats the check, because the caller's core may sample entries or route them by level.
func (c redactingCore) Write(entry zapcore.Entry, fields []zapcore.Field) error {
	entry.Message = c.secrets.Text(entry.Message)
	c.Core.Check(entry, nil).Write(c.redacted(fields)...)
	return nil
}

func (c redactingCore) redacted(fields []zapcore.Field) []zapcore.Field {
	fields = slices.Clone(fields)
	for i, f := range fields {
		switch value := f.Interface.(type) {
		case exit.Message:
			fields[i].Interface = redactMessage(c.secrets, value)
		case error:
			fields[i] = zap.String(f.Key, c.secrets.Text(value.Error()))
		default:
			fields[i].String = c.secrets.Text(f.String)
		}
	}
	return fields
}
