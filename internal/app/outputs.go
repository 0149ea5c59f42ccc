package app

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/base/smallfile"
)

// openOutputs chooses the report and the metrics file before anything can fail, so that they record
// a refusal, too. It leaves out one that would overwrite an input.
func (a *app) openOutputs(c *cli.Context, command []string) {
	if path := c.String("report"); !a.isInput(path, c, command) {
		a.report = path
	}
	if path := c.String("metrics-file"); !c.Bool("dry-run") && !a.isInput(path, c, command) {
		a.startMetrics(path)
		if path != "" && !strings.HasSuffix(path, ".prom") {
			a.log.Warn("--metrics-file " + path + ": node_exporter reads only files whose names end in .prom")
		}
	}
}

// outputsApart refuses to write two outputs to one file, or to overwrite the static
// configuration or the snapshot.
func outputsApart(c *cli.Context, configFile string) error {
	type place struct{ flag, path string }
	places := []place{{"--config-file", configFile}, {"--restore-snapshot", c.String("restore-snapshot")}}
	for _, flag := range []string{"config-out", "env-file", "report", "metrics-file"} {
		here := place{"--" + flag, c.String(flag)}
		for _, p := range places {
			same := sameFile
			if p.flag == "--restore-snapshot" {
				same = isSnapshot
			}
			if same(here.path, p.path) {
				return usageWithHints(fmt.Sprintf("%s %s is the file of %s and would overwrite it", here.flag, here.path, p.flag),
					"choose another file for "+here.flag)
			}
		}
		places = append(places, here)
	}
	return nil
}

// isInput reports whether the command line reads this file: etcd's configuration, the snapshot,
// or a word of etcd's own command.
func (a *app) isInput(path string, c *cli.Context, command []string) bool {
	words := append([]string{c.String("config-file"), a.lookupEnv("ETCD_CONFIG_FILE")}, command...)
	return isSnapshot(path, c.String("restore-snapshot")) || slices.ContainsFunc(words, func(word string) bool {
		if _, value, ok := strings.Cut(word, "="); ok && strings.HasPrefix(word, "-") {
			word = value
		}
		return sameFile(path, word)
	})
}

// isSnapshot reports whether an output is the file of --restore-snapshot. That place may be on a server
// that is down, so it is examined only if the output exists and is not text, as no output of ours is.
func isSnapshot(output, place string) bool {
	if info, err := os.Stat(output); err == nil && info.Mode().IsRegular() && place != "" {
		if text, err := smallfile.Read(output); err != nil || !utf8.Valid(text) {
			return sameFile(output, place)
		}
	}
	return samePath(output, place)
}

func sameFile(a, b string) bool {
	if a == "" || b == "" {
		return false
	}
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	if errX != nil || errY != nil {
		return samePath(a, b)
	}
	return os.SameFile(x, y) && x.Mode().IsRegular()
}

// samePath compares two paths without any access to their files.
func samePath(a, b string) bool {
	x, errX := filepath.Abs(a)
	y, errY := filepath.Abs(b)
	return a != "" && b != "" && errX == nil && errY == nil && x == y
}
