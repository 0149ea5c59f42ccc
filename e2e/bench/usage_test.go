//go:build e2e

package bench

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// inTurn runs commands one after the other, and returns their total usage and their highest memory.
// It first writes out what earlier runs left in the page cache.
func inTurn(b *testing.B, h *lab.Host, commands ...[]string) sample {
	b.Helper()
	h.MustRun("sync")
	total := sample{}
	for _, command := range commands {
		began := time.Now()
		total.addUsage(b, h.Start(command[0], command[1:]...), began)
	}
	return total
}

// addUsage samples a process until it exits, which must be with status 0. Only anonymous memory counts,
// because the kernel can reclaim the pages of files.
func (s sample) addUsage(b *testing.B, p *lab.Proc, began time.Time) {
	b.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	read := 0.0
	for ; p.Running(); <-tick.C {
		s["memory-B"] = max(s["memory-B"], 1024*procValue(p, "status", "RssAnon:"))
		read = max(read, procValue(p, "io", "read_bytes:"))
	}
	succeed(b, p)
	s[timeUnit] += float64(p.Ended().Sub(began))
	s["cpu-ns"] += float64(p.CPU())
	s["disk-read-B"] += read
}

// procValue returns the number that follows label in a file of /proc/PID, or 0 if the process has exited.
func procValue(p *lab.Proc, file, label string) float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.PID(), file))
	fields := strings.Fields(string(text))
	i := slices.Index(fields, label)
	if err != nil || i < 0 {
		return 0
	}
	value, err := strconv.ParseFloat(fields[i+1], 64)
	if err != nil {
		return 0
	}
	return value
}
