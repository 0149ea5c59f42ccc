package app

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/etcdconf"
	"github.com/etcdinit/etcdinit/internal/exit"
)

// TestPromotion: the promotion beside etcd gets each setting of this run, whether it stood
// before the -- of exec, after it, or in a variable.
func TestPromotion(t *testing.T) {
	flags := []etcdconf.Flag{{Name: "data-dir", Value: "/before"}, {Name: "peer-auto-tls", Value: "true"}}
	etcd, err := etcdconf.Load("", flags, []string{"ETCD_WAL_DIR=/variable"})
	if err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(promoteArgs(etcd), " "),
		"promote --wait --data-dir=/before --peer-auto-tls=true --wal-dir=/variable"; got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
	if got, want := strings.Join(promoteArgs(&etcdconf.Config{File: "/etcd.yaml"}), " "),
		"promote --wait --config-file /etcd.yaml"; got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestPromotionEndsWithItsEtcd(t *testing.T) {
	etcd := exec.Command("sleep", "3600")
	if err := etcd.Start(); err != nil {
		t.Fatal(err)
	}
	for _, p := range []*os.Process{etcd.Process, nil} {
		ctx, stop := whileRunning(t.Context(), p)
		if stop(); errors.Is(context.Cause(ctx), errEtcdGone) {
			t.Errorf("process %v: %v", p, context.Cause(ctx))
		}
	}
	ctx, stop := whileRunning(t.Context(), etcd.Process)
	defer stop()
	_, _ = etcd.Process.Kill(), etcd.Wait()
	if <-ctx.Done(); !errors.Is(context.Cause(ctx), errEtcdGone) {
		t.Errorf("after the exit: %v", context.Cause(ctx))
	}
}

func TestPromotionEndsTheEtcdOfARemovedMember(t *testing.T) {
	etcd := exec.Command("sleep", "60")
	if err := etcd.Start(); err != nil {
		t.Fatal(err)
	}
	(&app{log: zap.NewNop()}).endRemoved(etcd.Process, &exit.Error{Status: exit.Unsafe, Reason: "removed"})
	if err := etcd.Wait(); err == nil {
		t.Error("etcd was not killed")
	}
}
