//go:build e2e

package torture

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/testkit/ci"
)

// mutantLimit is how many schedules may be played to find one.
const mutantLimit = 16

// TestTortureMutants builds in faults that must be found. With ETCDINIT_TORTURE_BINARY, that
// program has all of them.
func TestTortureMutants(t *testing.T) {
	ci.OnlyIn(t, ci.Torture)
	for _, p := range mutants() {
		t.Run(p.name, func(t *testing.T) {
			need(t)
			binary := os.Getenv("ETCDINIT_TORTURE_BINARY")
			if binary == "" {
				binary = p.build(t)
			}
			p.find(t, binary)
		})
	}
}

// find plays schedules until one finds the fault.
func (p *mutant) find(t *testing.T, binary string) {
	t.Helper()
	var mu sync.Mutex
	var found []string
	done := make(chan struct{})
	all := &tally{stop: done}
	versions := p.versions
	if p.since != "" {
		versions = lab.Since(p.since)
	}
	all.play(t, seedsOf(p.kind, mutantLimit, versions...), binary, func(t *testing.T, v *verdict) {
		t.Logf("seed %d (%s, etcd %s): findings: %v", v.s.seed, v.s.kind, v.s.version, v.kinds())
		for _, f := range v.findings {
			if slices.Contains(p.want, f.kind) {
				mu.Lock()
				if found = append(found, fmt.Sprintf("seed %d, %s", v.s.seed, f.kind)); len(found) == 1 {
					t.Logf("%s: %s", f.kind, f.text)
					close(done)
				}
				mu.Unlock()
			}
		}
	})
	if len(found) == 0 {
		t.Fatalf("%d schedules of the kind %q have not found: %s", len(all.verdicts), p.kind, p.name)
	}
	t.Logf("torture: planted: %s: found by %s; %d schedules", p.name, strings.Join(found, "; "), len(all.verdicts))
}

// build builds the program with the fault.
func (p *mutant) build(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	binary, err := lab.Build(context.WithoutCancel(t.Context()), dir, "./cmd/etcdinit", "-overlay", writeOverlay(t, p.bodies))
	require.NoError(t, err)
	return binary
}
