package pagetest

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Grep is a grep command with a quoted pattern in the manual or in an alert.
type Grep struct {
	File    string
	Line    string
	Options string
	Pattern string
}

// Greps returns the grep commands in the Markdown pages and alert rules under docs and deploy.
func Greps(tb testing.TB) []Grep {
	tb.Helper()
	command := regexp.MustCompile(`\bgrep((?: -\w+| \d+)*) (?:'([^']+)'|"([^"]+)")`)
	root := os.DirFS(moduleRoot(tb))
	var greps []Grep
	visit := func(name string, _ fs.DirEntry, err error) error {
		isPage := path.Ext(name) == ".md" || strings.HasSuffix(name, ".rules.yaml")
		if err != nil || !isPage || strings.Contains(name, "/testdata/") {
			return err
		}
		text, err := fs.ReadFile(root, name)
		for line := range strings.Lines(string(text)) {
			for _, match := range command.FindAllStringSubmatch(line, -1) {
				greps = append(greps, Grep{File: name, Line: line, Options: match[1], Pattern: match[2] + match[3]})
			}
		}
		return err
	}
	for _, dir := range []string{"docs", "deploy"} {
		if err := fs.WalkDir(root, dir, visit); err != nil {
			tb.Fatal(err)
		}
	}
	return greps
}

// WantGrepMatch fails the test unless the manual or an alert greps for pattern, and pattern matches message.
// Users copy these commands into their runbooks, so if a message no longer matches, restore its wording.
func WantGrepMatch(tb testing.TB, pattern, message string) {
	tb.Helper()
	found := false
	for _, grep := range Greps(tb) {
		if grep.Pattern != pattern {
			continue
		}
		found = true
		expression := pattern
		switch {
		case strings.Contains(grep.Options, "F"):
			expression = regexp.QuoteMeta(expression)
		case !strings.Contains(grep.Options, "E"): // These characters are literal in a basic regular expression.
			expression = regexp.MustCompile(`[|()+?{}]`).ReplaceAllString(expression, `\$0`)
		}
		if !regexp.MustCompile(expression).MatchString(message) {
			tb.Errorf("%s greps for %q, which does not match the message %q", grep.File, pattern, message)
		}
	}
	if !found {
		tb.Errorf("no page or alert greps for %q", pattern)
	}
}

// moduleRoot returns the nearest directory at or above the working directory that contains go.mod.
func moduleRoot(tb testing.TB) string {
	tb.Helper()
	dir, err := os.Getwd()
	if err != nil {
		tb.Fatal(err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		if filepath.Dir(dir) == dir {
			tb.Fatal("the test is not running in a Go module")
		}
		dir = filepath.Dir(dir)
	}
}
