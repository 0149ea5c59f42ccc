package app

import (
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

func TestMainFlagsHaveAText(t *testing.T) {
	for name, cmd := range everyCommand(new(app).commands()) {
		for _, f := range cmd.flags {
			described, ok := f.(cli.DocGenerationFlag)
			if ok && described.GetUsage() == "" && slices.Contains(cmd.mainFlags, f.Names()[0]) {
				t.Errorf("%s: --help shows --%s without a text", name, f.Names()[0])
			}
		}
	}
}

func TestInitHelpShowsTheQuickStart(t *testing.T) {
	description := new(app).initCommand().description
	for line := range strings.Lines(pagetest.Read(t, "../../README.md").Block("start")) {
		if !strings.Contains(description, line) {
			t.Errorf("init --help lacks the README's command %q", line)
		}
	}
}
