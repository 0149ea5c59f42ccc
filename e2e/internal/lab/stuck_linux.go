//go:build e2e

package lab

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"sync"
	"syscall"
)

// freezeScript freezes the file system of descriptor 3, and thaws it when its input ends.
const freezeScript = `trap '' HUP INT PIPE TERM; "$0" --freeze /dev/fd/3 || exit; echo; read -r _; "$0" --unfreeze /dev/fd/3`

// Hang blocks every write to the disk until thaw is called, or until the test ends. A process that
// waits for such a write cannot be killed. So a separate process thaws the disk, which it also does
// if the test is killed. Any goroutine may call thaw, more than once.
func (d *Disk) Hang() (thaw func()) {
	l := d.host.lab
	l.t.Helper()
	root, err := os.Open(d.Dir)
	l.must(err)
	defer root.Close()
	cmd := exec.CommandContext(context.WithoutCancel(l.ctx), "sh", "-c", freezeScript, l.Tool("fsfreeze"))
	cmd.ExtraFiles = []*os.File{root}
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // A signal to the test's process group must spare it.
	input, err := cmd.StdinPipe()
	l.must(err)
	output, err := cmd.StdoutPipe()
	l.must(err)
	l.must(cmd.Start())
	thaw = sync.OnceFunc(func() {
		_ = input.Close() // Nothing was written.
		if err := cmd.Wait(); err != nil {
			l.t.Errorf("lab: fsfreeze on %s: %v", d.host.Name, err)
		}
	})
	l.t.Cleanup(thaw)
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		l.t.Fatalf("lab: cannot freeze the disk of %s: %v", d.host.Name, err)
	}
	return thaw
}

// LargeValue is the size of a value whose packets DropLargePackets drops.
const LargeValue = 4000

// DropLargePackets drops the packets of more than 1400 bytes that other hosts send to this one, like a
// tunnel with a smaller MTU behind a firewall that blocks ICMP. Heal undoes it.
func (h *Host) DropLargePackets() {
	h.lab.t.Helper()
	for _, addr := range h.Addrs() {
		h.iptables(addr, "-A", "INPUT", "-i", "eth0", "-m", "length", "--length", "1401:65535", "-j", "DROP")
	}
}
