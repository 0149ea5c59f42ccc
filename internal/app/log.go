package app

import (
	"fmt"
	"io"

	"go.etcd.io/etcd/client/pkg/v3/logutil"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// newLogger logs with etcd's own encoder settings, so that the lines of both programs look the
// same.
func newLogger(level, format string, w io.Writer) (*zap.Logger, error) {
	lvl, err := zapcore.ParseLevel(level)
	if err != nil || lvl > zapcore.ErrorLevel { // above it, errors would not be logged
		return nil, fmt.Errorf("--log-level %q (or ETCDINIT_LOG_LEVEL) is not one of debug, info, warn, error", level)
	}
	cfg := logutil.DefaultZapLoggerConfig.EncoderConfig
	var enc zapcore.Encoder
	switch format {
	case "json":
		enc = zapcore.NewJSONEncoder(cfg)
	case "console":
		enc = zapcore.NewConsoleEncoder(cfg)
	default:
		return nil, fmt.Errorf("--log-format %q (or ETCDINIT_LOG_FORMAT) is not console or json", format)
	}
	return zap.New(zapcore.NewCore(enc, zapcore.Lock(zapcore.AddSync(w)), lvl)), nil
}
