package systemd_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdinit/etcdinit/internal/testkit/pagetest"
)

// values returns the words of a setting. As in systemd, an empty assignment drops the earlier ones.
func values(unit []string, key string) []string {
	var words []string
	for _, line := range unit {
		value, ok := strings.CutPrefix(strings.TrimSpace(line), key+"=")
		switch {
		case !ok:
		case value == "":
			words = nil
		default:
			words = append(words, strings.Fields(value)...)
		}
	}
	return words
}

// lastValue returns the value of a setting that takes only one.
func lastValue(unit []string, key, fallback string) string {
	words := values(unit, key)
	if len(words) == 0 {
		return fallback
	}
	return words[len(words)-1]
}

// rootCommands returns the commands of a unit that run as root.
func rootCommands(unit []string) []string {
	command := regexp.MustCompile(`^\s*(Exec\w+)=([-@:+!]*)\S`)
	allAsRoot := lastValue(unit, "User", "root") == "root"
	helpersAsRoot := lastValue(unit, "PermissionsStartOnly", "no") != "no"
	var commands []string
	for _, line := range unit {
		match := command.FindStringSubmatch(line)
		if match == nil {
			continue
		}
		if allAsRoot || strings.ContainsAny(match[2], "+!") || (helpersAsRoot && match[1] != "ExecStart") {
			commands = append(commands, line)
		}
	}
	return commands
}

// installedUnits returns the shipped services, those with root.conf, and each drop-in on a unit like Debian's.
func installedUnits(t *testing.T) map[string][]string {
	t.Helper()
	const rootConf = "../hosts/root.conf"
	debian := []string{"User=etcd", "PermissionsStartOnly=true"}
	units := map[string][]string{}
	for _, path := range glob(t, "*/*.service") {
		units[path] = lines(t, path)
	}
	for _, path := range glob(t, "*/etcdinit-*.service") {
		units[path+" with root.conf"] = slices.Concat(lines(t, path), lines(t, rootConf))
	}
	for _, path := range glob(t, "*/*.conf", "../hosts/*.conf") {
		units[path] = slices.Concat(debian, lines(t, path))
	}
	for _, path := range glob(t, "../../*.md", "../../docs/*.md", "../../docs/*/*.md", "../*/*.md") {
		units[path] = slices.Clone(debian)
		for _, block := range pagetest.Read(t, path).Blocks {
			if strings.Contains(block.Text, "[Service]") {
				joined := strings.ReplaceAll(block.Text, "\\\n", " ")
				units[path] = append(units[path], strings.Split(joined, "\n")...)
			}
		}
	}
	return units
}

// etcd's user could become root through a variable such as PATH, or through a program or a link.
func TestRootUsesNoFileOfEtcdsUser(t *testing.T) {
	writable := regexp.MustCompile(`/run/etcdinit\b|/var/lib/etcd\b`).MatchString
	checked := 0
	for name, unit := range installedUnits(t) {
		for _, command := range rootCommands(unit) {
			checked++
			if slices.ContainsFunc(values(unit, "EnvironmentFile"), writable) {
				t.Errorf("%s: root gets variables from etcd's user in %s", name, command)
			}
			if writable(command) {
				t.Errorf("%s: root uses a directory of etcd's user in %s", name, command)
			}
		}
	}
	assert.NotZero(t, checked)
}
