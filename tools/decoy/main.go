// Command decoy runs a command in an environment that resembles an etcd operator's shell, and fails if
// the command uses the operator's etcd. The endpoint environment variables point to a loopback
// listener, and PATH begins with stubs that only record their calls.
//
//	decoy COMMAND [ARGUMENT...]
//
// The command keeps its output and its exit status. If it succeeds but has used a decoy, the status is 1.
package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// recorder is the script that stands in for etcd and etcdctl.
const recorder = `#!/bin/sh
echo "${0##*/} $* (in $PWD)" >>"${0%/*}/calls"
exit 1
`

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: decoy COMMAND [ARGUMENT...]")
		os.Exit(2)
	}
	err := run(context.Background(), os.Args[1:])
	if err == nil {
		return
	}
	fmt.Fprintln(os.Stderr, "decoy:", err)
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		os.Exit(max(failed.ExitCode(), 1))
	}
	os.Exit(1)
}

func run(ctx context.Context, command []string) (err error) {
	dir, err := os.MkdirTemp("", "decoy-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }() //nolint:forbidigo // This run has made the directory.
	for _, name := range []string{"etcd", "etcdctl"} {
		if err = os.WriteFile(filepath.Join(dir, name), []byte(recorder), 0o700); err != nil {
			return err
		}
	}
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return err
	}
	defer listener.Close()
	contacted := make(chan error, 1)
	go func() { contacted <- countConnections(listener) }()

	cmd := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // Running the caller's command is this program's job.
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.Env = environment(dir, listener.Addr().String())
	failure := cmd.Run()

	// A connection of the command's last moment may still be in the listener's queue.
	if err = listener.SetDeadline(time.Now().Add(time.Second)); err != nil {
		return err
	}
	return errors.Join(failure, <-contacted, checkCalls(dir))
}

// environment returns this process's variables, with the decoys.
func environment(dir, address string) []string {
	env := append(os.Environ(), "PATH="+dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	for _, name := range []string{
		"ETCDCTL_ENDPOINTS", "ETCDINIT_ENDPOINTS", "ETCD_LISTEN_CLIENT_URLS", "ETCD_ADVERTISE_CLIENT_URLS",
		"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "HELM_KUBEAPISERVER",
	} {
		env = append(env, name+"=http://"+address)
	}
	return env
}

// countConnections closes each connection until the listener's deadline. It returns an error if there was any.
func countConnections(listener net.Listener) error {
	for count := 0; ; count++ {
		conn, err := listener.Accept()
		switch {
		case err == nil:
			_ = conn.Close() // Nothing was written.
		case count > 0:
			return fmt.Errorf("the endpoint in the environment got %d connections; call testenv.Isolate in the package's TestMain", count)
		case os.IsTimeout(err):
			return nil
		default:
			return err
		}
	}
}

// checkCalls returns an error if a program in dir was run.
func checkCalls(dir string) error {
	calls, err := os.ReadFile(filepath.Join(dir, "calls"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("a program in PATH was run:\n%s", calls)
}
