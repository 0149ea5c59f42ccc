package setup

import (
	"context"
	"fmt"
	"strings"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/launch"
)

// ReadVersion returns the version that a value of --etcd-version stands for. A value that begins with a
// slash is the path of etcd's program, which is run with --version in environ. If there is no version
// that can be read, ReadVersion logs a warning and returns "", as for a flag that is not given.
func ReadVersion(ctx context.Context, given string, environ []string, log *zap.Logger) string {
	if strings.HasPrefix(given, "/") {
		return launch.Program{Path: given, Environ: environ, Log: log}.Version(ctx)
	}
	if etcdversion.Parse(given).Known() || given == "" {
		return given
	}
	exit.Message{
		Msg:   fmt.Sprintf("--etcd-version %q is not a version of etcd, and is ignored", given),
		Hints: []string{"give a version such as 3.6.16, or the absolute path of etcd's program"},
	}.Warn(log)
	return ""
}
