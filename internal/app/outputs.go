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
func (a *app) openOutputs(c *cli.Context, o *startOptions, command []string) {
	if path := o.report; !a.isInput(c, o, command, path) {
		a.report = path
	}
	if path := o.metricsFile; !o.dryRun && !a.isInput(c, o, command, path) {
		a.startMetrics(path)
		if path != "" && !strings.HasSuffix(path, ".prom") {
			a.log.Warn("--metrics-file " + path + ": node_exporter reads only files whose names end in .prom")
		}
	}
}

// outputsApart refuses to write two outputs to one file, or to overwrite the static
// configuration or the snapshot.
func (o *startOptions) outputsApart(configFile string) error {
	type place struct{ flag, path string }
	places := []place{{"--config-file", configFile}, {"--restore-snapshot", o.restore.snapshot}}
	outputs := []place{{"--config-out", o.configOut}, {"--env-file", o.envFile}, {"--report", o.report}, {"--metrics-file", o.metricsFile}}
	for _, here := range outputs {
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
func (a *app) isInput(c *cli.Context, o *startOptions, command []string, path string) bool {
	configFile, _, _ := etcdSettings(c, nil)
	words := append([]string{configFile, a.lookupEnv("ETCD_CONFIG_FILE")}, command...)
	return isSnapshot(path, o.restore.snapshot) || slices.ContainsFunc(words, func(word string) bool {
		if _, value, ok := strings.Cut(word, "="); ok && strings.HasPrefix(word, "-") {
			word = value
		}
		return sameFile(path, word)
	})
}

// isSnapshot reports whether an output is the file of --restore-snapshot. That place may be on a server
// that is down. All outputs are text, so the place is examined only if the output exists and is not text.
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
