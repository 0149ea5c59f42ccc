package etcdinit_test

import (
	"context"
	"log"
	"os"
	"os/exec"

	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/embed"
)

// startWithCommand starts an embedded etcd using the etcdinit command. Additional settings come
// from environment variables, such as ETCDINIT_SIZE.
func startWithCommand(ctx context.Context, configFile, configOut string) (*embed.Etcd, error) {
	run := func(args ...string) error {
		cmd := exec.CommandContext(ctx, "etcdinit", args...)
		cmd.Stderr = os.Stderr
		return cmd.Run()
	}
	if err := run("init", "--config-file", configFile, "--config-out", configOut, "--etcd-version", version.Version); err != nil {
		return nil, err
	}
	cfg, err := embed.ConfigFromFile(configOut)
	if err != nil {
		return nil, err
	}
	server, err := embed.StartEtcd(cfg)
	if err != nil {
		return nil, err
	}
	if err := run("promote", "--wait", "--config-file", configFile); err != nil {
		log.Print("etcdinit promote: ", err) // The member remains a learner until the next startup retries.
	}
	return server, nil
}

// A program that embeds etcd 3.5 or 3.6 can run the etcdinit command instead. Because it does not import
// any etcdinit package, it keeps its etcd version.
func Example_command() {
	server, err := startWithCommand(context.Background(), "/etc/etcd/etcd.yaml", "/run/etcd/etcd.yaml")
	if err != nil {
		log.Fatal(err)
	}
	defer server.Close()
	<-server.Server.StopNotify()
}
