package agent

import (
	"fmt"
	"sync"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// warningsOnce returns a logger that drops a warning if it has already logged one with the same message and
// fields. A wait repeats its lookups and probes, and their packages do not know that.
func warningsOnce(log *zap.Logger) *zap.Logger {
	if log == nil {
		return nil
	}
	return log.WithOptions(zap.WrapCore(func(core zapcore.Core) zapcore.Core {
		return onceCore{Core: core, logged: &sync.Map{}}
	}))
}

// onceCore is the core of warningsOnce.
type onceCore struct {
	zapcore.Core
	logged *sync.Map // The keys are the warnings so far.
}

func (c onceCore) With(fields []zapcore.Field) zapcore.Core {
	return onceCore{Core: c.Core.With(fields), logged: &sync.Map{}}
}

// Check leaves the other levels to the wrapped core, so Write receives only warnings.
func (c onceCore) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if entry.Level != zapcore.WarnLevel || !c.Enabled(entry.Level) {
		return c.Core.Check(entry, checked)
	}
	return checked.AddCore(entry, c)
}

func (c onceCore) Write(entry zapcore.Entry, fields []zapcore.Field) error {
	values := zapcore.NewMapObjectEncoder()
	for _, f := range fields {
		f.AddTo(values)
	}
	if _, repeated := c.logged.LoadOrStore(fmt.Sprint(entry.Message, values.Fields), true); repeated {
		return nil
	}
	return c.Core.Write(entry, fields)
}
