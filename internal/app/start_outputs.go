package app

import (
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/urfave/cli/v2"

	"github.com/etcdinit/etcdinit/internal/app/outputs"
	"github.com/etcdinit/etcdinit/internal/base/smallfile"
	"github.com/etcdinit/etcdinit/internal/start/setup"
)

// openReportAndMetrics chooses the report and the metrics file before anything can fail, so that they record
// a refusal, too. It leaves out one that would overwrite an input.
func (a *app) openReportAndMetrics(c *cli.Context, o *startOptions, command []string) {
	if path := o.report; !a.isInput(c, o, command, path) {
		a.report = outputs.Report{Path: path, Secrets: a.secrets}
	}
	if path := o.metricsFile; !o.dryRun && !a.isInput(c, o, command, path) {
		v := readVersions(a.Version, a.Revision)
		a.metrics = outputs.Metrics{Path: path, Version: v.Version, EtcdVersion: v.Etcd, Log: a.log}
		a.metrics.Start()
	}
}

// checkOutputPaths refuses to write two outputs to one file, or to overwrite the static
// configuration or the snapshot.
func (o *startOptions) checkOutputPaths(configFile string) error {
	type place struct{ flag, path string }
	snapshots := []place{{"--restore-snapshot", o.restore.snapshot}, {"--restore-in-place-snapshot", o.inPlace.snapshot}}
	places := append([]place{{"--config-file", configFile}}, snapshots...)
	written := []place{{"--config-out", o.configOut}, {"--env-file", o.envFile}, {"--report", o.report}, {"--metrics-file", o.metricsFile}}
	for _, here := range written {
		for _, p := range places {
			same := setup.SameFile
			if slices.Contains(snapshots, p) {
				same = isSnapshot
			}
			if same(here.path, p.path) {
				return setup.Overwrites(here.flag, here.path, p.flag)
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
	if isSnapshot(path, o.restore.snapshot) || isSnapshot(path, o.inPlace.snapshot) {
		return true
	}
	return slices.ContainsFunc(words, func(word string) bool {
		if _, value, ok := strings.Cut(word, "="); ok && strings.HasPrefix(word, "-") {
			word = value
		}
		return setup.SameFile(path, word)
	})
}

// isSnapshot reports whether an output is the snapshot to restore. That place may be on a server
// that is down. All outputs are text, so the place is examined only if the output exists and is not text.
func isSnapshot(output, place string) bool {
	if info, err := os.Stat(output); err == nil && info.Mode().IsRegular() && place != "" {
		if text, err := smallfile.Read(output); err != nil || !utf8.Valid(text) {
			return setup.SameFile(output, place)
		}
	}
	return setup.SamePath(output, place)
}
