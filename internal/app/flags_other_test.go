package app

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

func TestInitAcceptsEveryFlagOfEtcd(t *testing.T) {
	table, err := os.ReadFile("../etcd/etcdconf/keys.txt")
	if err != nil {
		t.Fatal(err)
	}
	args := []string{"etcdinit", "init"}
	for line := range strings.Lines(string(table)) {
		words := strings.Fields(line)
		name, kind := words[0], words[1]
		switch {
		case words[2] == "-": // Only the configuration file has this key.
		case kind == "bool":
			args = append(args, "--"+name, "-"+name+"=0")
		default:
			args = append(args, "--"+name, "1", "-"+name+"=1")
		}
	}
	var out bytes.Buffer
	status := Run(t.Context(), append(args, "--help"), IO{Out: &out, Err: &out})
	if status != exit.Done || !strings.Contains(out.String(), "USAGE:") {
		t.Fatalf("status %d:\n%s", status, &out)
	}
}
