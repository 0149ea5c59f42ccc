//go:build e2e

// Package clients runs Patroni with PostgreSQL, and kube-apiserver, through the life of one etcd
// cluster with TLS and authentication. Both are set up with the snippets of docs/clients.md, and
// write throughout. The test runs where ETCDINIT_CLIENTS is set.
package clients

import (
	"os"
	"regexp"
	"testing"
	"time"
)

// patience limits every wait. It is far above what a step takes, because machines may be busy.
const patience = 3 * time.Minute

// page has the blocks of docs/clients.md that follow a comment "life: NAME". Each must be used.
type page struct {
	t      *testing.T
	blocks map[string]string
	used   map[string]bool
}

func readPage(t *testing.T) *page {
	t.Helper()
	text, err := os.ReadFile("../../docs/clients.md")
	must(t, err)
	p := &page{t: t, blocks: map[string]string{}, used: map[string]bool{}}
	for _, block := range regexp.MustCompile("(?s)\n<!-- life: ([a-z-]+) -->\n```[a-z]+\n(.*?\n)```").FindAllStringSubmatch(string(text), -1) {
		p.blocks[block[1]] = block[2]
	}
	return p
}

func (p *page) block(name string) string {
	p.t.Helper()
	if p.blocks[name] == "" {
		p.t.Fatalf("docs/clients.md has no block %s", name)
	}
	p.used[name] = true
	return p.blocks[name]
}

func (p *page) checkAllUsed() {
	p.t.Helper()
	for name := range p.blocks {
		if !p.used[name] {
			p.t.Errorf("the block %s of docs/clients.md is not run", name)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
