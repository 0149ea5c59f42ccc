package app

import (
	"slices"
	"testing"

	"github.com/urfave/cli/v2"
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
