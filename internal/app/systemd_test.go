package app

import (
	"bytes"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/agent"
	"github.com/etcdinit/etcdinit/internal/exit"
)

// systemd's status shows what the run waits for, and no longer than it waits; every try asks
// for more time, even if nothing has changed.
func TestProgressNotifiesSystemd(t *testing.T) {
	addr := &net.UnixAddr{Name: filepath.Join(t.TempDir(), "notify"), Net: "unixgram"}
	socket, err := net.ListenUnixgram("unixgram", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close() // nothing is written through it
	received := func() string {
		t.Helper()
		if late := socket.SetReadDeadline(time.Now().Add(5 * time.Second)); late != nil {
			t.Fatal(late)
		}
		message := make([]byte, 4096)
		n, unread := socket.Read(message)
		if unread != nil {
			t.Fatalf("no message: %v", unread)
		}
		return string(message[:n])
	}
	t.Setenv("NOTIFY_SOCKET", addr.Name)
	var out bytes.Buffer
	p := &progress{out: &out}
	log, err := newLogger("info", "json", p)
	if err != nil {
		t.Fatal(err)
	}
	p.log = log
	wait := agent.Wait{For: "2 of 3 members", Cause: "silent", Next: 3 * time.Second}
	const want = "EXTEND_TIMEOUT_USEC=123000000\nSTATUS=etcdinit: waiting: 2 of 3 members"
	p.wait(wait)
	if got := received(); got != want {
		t.Errorf("first try: %q, want %q", got, want)
	}
	p.wait(wait)
	if got := received(); got != want {
		t.Errorf("second try: %q, want %q", got, want)
	}
	if n := bytes.Count(out.Bytes(), []byte("waiting")); n != 1 {
		t.Errorf("%d log lines for one thing that is waited for, want 1:\n%s", n, &out)
	}
	p.log.Info("seeded", zap.String("name", "a"))
	if got := received(); got != "STATUS=" {
		t.Errorf("after the wait: %q, want an empty status", got)
	}
	p.clear()
	if err := socket.SetReadDeadline(time.Now().Add(20 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if n, err := socket.Read(make([]byte, 64)); err == nil {
		t.Errorf("a message of %d bytes that nothing asked for", n)
	}
}

// Without systemd, nothing is sent and nothing fails.
func TestProgressWithoutSystemd(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", "")
	if notifyWait(agent.Wait{For: "x"}) {
		t.Error("sent a message without a receiver")
	}
	t.Setenv("NOTIFY_SOCKET", filepath.Join(t.TempDir(), "gone"))
	if notifyWait(agent.Wait{For: "x"}) {
		t.Error("told a socket that does not exist")
	}
}

// TestCheckUnit: a unit that systemd stops too early is refused with the commands that help.
// What systemd does not say is no reason to refuse.
func TestCheckUnit(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	for _, tt := range []struct {
		name, systemctl, environ string
		refused                  bool
	}{
		{"ExecStartPre with the default", `printf 'TimeoutStartUSec=1min 30s\nSubState=start-pre\n'`, "", true},
		{"as long as the wait", `printf 'SubState=start\nTimeoutStartUSec=5min\n'`, "", true},
		{"longer", `printf 'SubState=start-pre\nTimeoutStartUSec=5min 1s\n'`, "", false},
		{"no limit", `printf 'SubState=start-pre\nTimeoutStartUSec=infinity\n'`, "", false},
		{"the start is over", `printf 'SubState=running\nTimeoutStartUSec=1min 30s\n'`, "", false},
		{"asks for more time", `printf 'SubState=start-pre\nTimeoutStartUSec=1min 30s\n'`, "NOTIFY_SOCKET=/run/systemd/notify", false},
		{"no bus", `printf 'SubState=start-pre\nTimeoutStartUSec=1s\n'; exit 1`, "", false},
		{"no answer", "exec sleep 60", "", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if err := os.WriteFile(filepath.Join(dir, "systemctl"), []byte("#!/bin/sh\n"+tt.systemctl+"\n"), 0o700); err != nil {
				t.Fatal(err)
			}
			a := &app{IO: IO{Environ: []string{tt.environ}}}
			err := a.checkUnit(t.Context(), "etcd.service", 5*time.Minute)
			var refusal *exit.Error
			if errors.As(err, &refusal) != tt.refused {
				t.Fatalf("got %v", err)
			}
			if tt.refused && (refusal.Status != exit.Config || !strings.Contains(refusal.Msg, "etcd.service") ||
				!strings.HasSuffix(refusal.Commands[1], " >/etc/systemd/system/etcd.service.d/timeout.conf")) {
				t.Errorf("got %+v", refusal)
			}
		})
	}
}
