// Command kubectl-etcdinit is a kubectl plugin that runs the disaster procedures for an etcd StatefulSet
// that uses etcdinit.
//
// The plugin only runs steps in order. The etcdinit in each pod makes every decision about data, and the
// plugin reads its exit statuses and JSON output. The pods may run any version from v1.16.0.
//
// It runs etcdinit in three ways:
//
//   - A task (task.go) is an init container that restore or recover adds to the pod template, and removes
//     at the end. The task is the only saved state, so a repeated command continues from it.
//   - An ephemeral container (ephemeral.go) runs a command in one pod. Unlike a task, it restarts no pod.
//   - A job (job.go) is one pod of a CronJob, with other arguments.
//
// Tasks and ephemeral containers are copies of the starter (starter.go), which is the container that runs
// etcdinit init or etcdinit exec.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/term"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	_ "k8s.io/client-go/plugin/pkg/client/auth" // These are the authentication providers that kubectl has.
)

// version is the version of this tree, so that "go install" gives the same one as "make build". The linker can set another.
var version = "v1.18.0"

const (
	exitFailure     = 1
	exitInterrupted = 130
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // A second signal ends the program at once.
	user := newConsole(os.Stdin, os.Stdout, term.IsTerminal(int(os.Stdin.Fd())))
	const cacheConfig = true
	root := newRootCommand(genericclioptions.NewConfigFlags(cacheConfig), user)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return
	}
	if ctx.Err() != nil {
		fmt.Fprintln(os.Stderr, "\nerror:", err) // The terminal has echoed ^C.
		os.Exit(exitInterrupted)
	}
	fmt.Fprintln(os.Stderr, "error:", err)
	os.Exit(exitFailure)
}
