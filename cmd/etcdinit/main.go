//go:debug updatemaxprocs=0
// A waiting run would otherwise look each second whether the processor limit has changed.

//go:debug x509negativeserial=1
// This repeats the setting of go.mod, which "go install …@version" ignores.

// Command etcdinit prepares an etcd member's data directory before etcd starts.
package main

import (
	"context"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/etcdinit/etcdinit/internal/app"
	"github.com/etcdinit/etcdinit/internal/base/mainthread"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// version is the version of this tree, so that "go install" gives the same one as "make build".
// The linker can set another: -ldflags "-X main.version=v1.2.3".
var version = "v1.24.0"

// revision is the commit, set in the same way where the build has no repository.
var revision string //nolint:gochecknoglobals // the linker sets it

func init() { runtime.LockOSThread() } //nolint:gochecknoinits // only an init function surely runs on the main thread

func main() { mainthread.Reserve(func() { run("/etc/etcd") }) }

// run is the program on a host whose configuration is in configDir.
func run(configDir string) {
	ctx, stop := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() { stop(exit.SignalError{Signal: <-signals}) }()
	os.Exit(int(app.Run(ctx, os.Args, app.IO{
		Out: os.Stdout, Err: os.Stderr, Environ: os.Environ(), Setenv: os.Setenv, ConfigDir: configDir, Version: version, Revision: revision,
	})))
}
