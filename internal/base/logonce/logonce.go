// Package logonce suppresses duplicate log messages while a command is waiting. A waiting command
// repeats its lookups and probes, and the packages that perform them are unaware of the repetition.
package logonce

import (
	"fmt"
	"sync"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Wrap returns a logger that drops a warning if it has already logged one with the same message and
// fields. A logger that already does so is returned as it is, and so is nil.
func Wrap(log *zap.Logger) *zap.Logger {
	if log == nil {
		return nil
	}
	if _, wrapped := log.Core().(core); wrapped {
		return log
	}
	return log.WithOptions(zap.WrapCore(func(inner zapcore.Core) zapcore.Core {
		return core{Core: inner, logged: &sync.Map{}}
	}))
}

// Info logs a message at the level info. A logger from Wrap logs it only the first time.
func Info(log *zap.Logger, msg string) {
	if c, wrapped := log.Core().(core); !wrapped || c.first(msg) {
		log.WithOptions(zap.AddCallerSkip(1)).Info(msg)
	}
}

type core struct {
	zapcore.Core
	logged *sync.Map // the entries so far, as keys
}

func (c core) first(key string) bool {
	_, repeated := c.logged.LoadOrStore(key, true)
	return !repeated
}

func (c core) With(fields []zapcore.Field) zapcore.Core {
	return core{Core: c.Core.With(fields), logged: &sync.Map{}}
}

// Check leaves the other levels to the wrapped core, so Write receives only warnings.
func (c core) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if entry.Level != zapcore.WarnLevel || !c.Enabled(entry.Level) {
		return c.Core.Check(entry, checked)
	}
	return checked.AddCore(entry, c)
}

func (c core) Write(entry zapcore.Entry, fields []zapcore.Field) error {
	values := zapcore.NewMapObjectEncoder()
	for _, f := range fields {
		f.AddTo(values)
	}
	if !c.first(fmt.Sprint(entry.Message, values.Fields)) {
		return nil
	}
	return c.Core.Write(entry, fields)
}
