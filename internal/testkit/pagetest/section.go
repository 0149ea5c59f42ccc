package pagetest

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Section is the text from one heading to the next. A test that takes each command and each link from
// a section fails when the page no longer gives that step there.
type Section struct {
	*Page

	file string
}

// ReadSection reads the section that a link such as "docs/backup.md#schedule" leads to.
func ReadSection(tb testing.TB, link string) *Section {
	tb.Helper()
	file, anchor, _ := strings.Cut(link, "#")
	text := sectionText(Read(tb, file).Text, anchor)
	if text == "" {
		tb.Fatalf("%s has no heading for #%s", file, anchor)
	}
	return &Section{Page: &Page{Path: link, Text: text, Blocks: Parse(text), tb: tb}, file: file}
}

// Follow returns the section behind one of this section's links, which is given as the page has it.
func (s *Section) Follow(link string) *Section {
	s.tb.Helper()
	if !strings.Contains(s.Text, "]("+link+")") {
		s.tb.Fatalf("%s does not link to %s", s.Path, link)
	}
	if strings.HasPrefix(link, "#") {
		return ReadSection(s.tb, s.file+link)
	}
	return ReadSection(s.tb, filepath.Join(filepath.Dir(s.file), link))
}

// Inline returns code, and fails the test unless the section has it between backquotes.
func (s *Section) Inline(code string) string {
	s.tb.Helper()
	if !strings.Contains(s.Text, "`"+code+"`") {
		s.tb.Fatalf("%s does not have `%s`", s.Path, code)
	}
	return code
}

// sectionText returns the section with this anchor, including its heading, or "" if there is none.
func sectionText(page, anchor string) string {
	var text strings.Builder
	var fenced, wanted bool
	for line := range strings.Lines(page) {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			fenced = !fenced
		}
		if !fenced && strings.HasPrefix(line, "#") {
			wanted = anchorOf(line) == anchor
		}
		if wanted {
			text.WriteString(line)
		}
	}
	return text.String()
}

func anchorOf(heading string) string {
	words := regexp.MustCompile(`[^\w -]`).ReplaceAllString(strings.ToLower(heading), "")
	return strings.ReplaceAll(strings.TrimSpace(words), " ", "-")
}
