// Package launch replaces the etcdinit exec process with etcd. Program.Become does this after the agent
// has prepared the member. Unchecked does it for an etcd invocation that the agent cannot manage.
package launch

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/mainthread"
	"github.com/etcdinit/etcdinit/internal/base/sleep"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/report/redact"
	"github.com/etcdinit/etcdinit/internal/start/agent"
)

// Program is the etcd that this process becomes. A method that replaces the process returns only with
// an error.
type Program struct {
	Path    string
	Command []string // the command line, beginning with the program's name
	Environ []string // etcdinit's environment; etcd gets it without the credentials
	Log     *zap.Logger
}

// Find returns the program of a command line.
func Find(command, environ []string, log *zap.Logger) (Program, error) {
	path, err := exec.LookPath(command[0])
	if err != nil {
		return Program{}, &exit.Error{
			Status: exit.Config, Reason: exit.ReasonUsage, Msg: "cannot run the command after --", Err: err,
			Hints: []string{"give the path of etcd, or add its directory to PATH"},
		}
	}
	return Program{Path: path, Command: command, Environ: environ, Log: log}, nil
}

// Exec replaces this process by the command as it is.
func (p Program) Exec(ctx context.Context) error {
	return replaceBy(ctx, p.Path, p.Command, withoutCredentials(p.Environ))
}

// Become replaces this process by the member that the agent has prepared. The resolved configuration
// needs no file: etcd gets it from memory, unless --config-out names a file.
func (p Program) Become(ctx context.Context, cfg agent.Config, r *agent.Result) error {
	resolved := cfg.Handoff.ConfigOut
	if resolved == "" && cfg.Etcd.File != "" {
		data, err := cfg.Etcd.ResolvedFile(r.Handoff)
		if err != nil {
			return err
		}
		if resolved, err = inMemory(data); err != nil {
			return err
		}
	}
	argv, env, err := cfg.Etcd.ArgsAndEnviron(r.Handoff, p.Command, withoutCredentials(p.Environ), resolved)
	if err != nil {
		return err
	}
	p.Log.Info("starting "+p.Path, zap.Strings("args", argv[1:]))
	return replaceBy(ctx, p.Path, argv, env, func() { p.promoteBeside(cfg, r) })
}

// replaceBy replaces this process by a program. The functions in last are called just before.
func replaceBy(ctx context.Context, path string, argv, env []string, last ...func()) error {
	// etcd gets the signals from now on. A signal that came earlier ends this run.
	if os.Getpid() != 1 { // Process 1 gets no signal unless it has a handler.
		signal.Reset(os.Interrupt, syscall.SIGTERM)
	}
	// The pause lets the goroutine that handles signals cancel ctx.
	if err := sleep.For(ctx, time.Millisecond); err != nil {
		return err
	}
	for _, f := range last {
		f()
	}
	// Only the main thread has the parent-death signal that a supervisor may have set for etcd.
	err := mainthread.Call(func() error { return syscall.Exec(path, argv, env) })
	return fmt.Errorf("exec %s: %w", path, err)
}

// withoutCredentials returns the environment for etcd, which needs none of etcdinit's credentials.
// They would stay readable in /proc and in core dumps for as long as etcd runs.
func withoutCredentials(environ []string) []string {
	credentials := []string{
		"ETCDINIT_USER", "ETCDINIT_PASSWORD", "ETCDINIT_PASSWORD_FILE", "ETCDCTL_USER", "ETCDCTL_PASSWORD", "ETCDCTL_AUTH_JWT_TOKEN",
		"ETCDINIT_AGE_IDENTITY_FILE",
		// These are the keys and tokens that minio-go's package credentials can read.
		"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_ACCESS_KEY", "AWS_SECRET_KEY",
		"AWS_SESSION_TOKEN", "AWS_CONTAINER_AUTHORIZATION_TOKEN",
		"MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD", "MINIO_ACCESS_KEY", "MINIO_SECRET_KEY",
	}
	return slices.DeleteFunc(slices.Clone(environ), func(kv string) bool {
		name, value, _ := strings.Cut(kv, "=")
		return slices.Contains(credentials, name) || (strings.HasPrefix(name, "ETCDINIT_") && redact.Setting(name, value))
	})
}
