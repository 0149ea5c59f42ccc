package app

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/internal/exit"
)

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
			if tt.refused && (refusal.Status != exit.Config || !strings.Contains(refusal.Error(), "etcd.service") ||
				!strings.HasSuffix(refusal.Commands[1], " >/etc/systemd/system/etcd.service.d/timeout.conf") ||
				refusal.Commands[3] != "systemctl restart --no-block etcd.service") {
				t.Errorf("got %+v", refusal)
			}
		})
	}
}
