// Package pagetest reads the fenced blocks of a Markdown page, for tests that run them word for word.
package pagetest

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Block is a fenced block.
type Block struct {
	Heading string // the last one above the block
	Name    string // from a comment "run: NAME" in the line before the block
	Info    string // what follows the opening fence, such as "sh"
	Text    string // without the fence's indentation and the last newline
}

// Parse returns the blocks of a page in their order.
func Parse(page string) (blocks []Block) {
	heading := ""
	part := regexp.MustCompile("(?m)^#+ (.*)$|^(?: *<!-- run: (\\S+) -->\n)?( *)```(.*)\n((?s).*?)\n *```$")
	for _, m := range part.FindAllStringSubmatch(page, -1) {
		if m[1] != "" {
			heading = m[1]
			continue
		}
		blocks = append(blocks, Block{heading, m[2], m[4], strings.ReplaceAll("\n"+m[5], "\n"+m[3], "\n")[1:]})
	}
	return blocks
}

// Page is a Markdown file. It remembers which named blocks a test has taken.
type Page struct {
	Path, Text string
	Blocks     []Block

	tb   testing.TB
	used sync.Map
}

// Read reads a page.
func Read(tb testing.TB, path string) *Page {
	tb.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	return &Page{Path: path, Text: string(text), Blocks: Parse(string(text)), tb: tb}
}

// All returns the blocks with this info string.
func (p *Page) All(info string) []Block {
	return slices.DeleteFunc(slices.Clone(p.Blocks), func(b Block) bool { return b.Info != info })
}

// Block returns the text of the first block with this name, and counts it as run.
func (p *Page) Block(name string) string {
	p.tb.Helper()
	i := slices.IndexFunc(p.Blocks, func(b Block) bool { return b.Name == name })
	if i < 0 {
		p.tb.Fatalf("%s has no block %s", p.Path, name)
	}
	p.used.Store(name, true)
	return p.Blocks[i].Text
}

// WantAllRun fails for each named block that was not run, except those that another test runs.
func (p *Page) WantAllRun(elsewhere ...string) {
	p.tb.Helper()
	for _, b := range p.Blocks {
		if _, used := p.used.Load(b.Name); !used && b.Name != "" && !slices.Contains(elsewhere, b.Name) {
			p.tb.Errorf("nobody runs the block %s of %s", b.Name, p.Path)
		}
	}
}
