package app

import (
	"strings"
	"unicode/utf8"
)

const (
	helpWidth     = 80
	helpIndent    = "   "
	commandColumn = 17 // where the text beside a command begins
	flagColumn    = 29 // where the text beside a flag begins
)

// helpSection is a heading with its lines, or "" without any.
func helpSection(title, lines string) string {
	if lines == "" {
		return ""
	}
	return "\n" + wrap(title, "") + lines
}

// helpProse wraps the paragraphs of a description. An indented line is a command to copy or a row of a
// table, and stays as it is.
func helpProse(description string) string {
	var text, paragraph strings.Builder
	for line := range strings.Lines(description) {
		if line != "\n" && !strings.HasPrefix(line, " ") {
			paragraph.WriteString(line)
			continue
		}
		text.WriteString(wrap(paragraph.String(), helpIndent))
		paragraph.Reset()
		text.WriteString(strings.TrimRight(helpIndent+line, " \n") + "\n")
	}
	return text.String() + wrap(paragraph.String(), helpIndent)
}

// helpRow is a name with its text at the given column. A name that is too long gets its own line.
func helpRow(name, text string, column int) string {
	const gap = 2
	name = helpIndent + name
	lines := wrap(text, strings.Repeat(" ", column))
	if lines == "" || len(name)+gap > column {
		return name + "\n" + lines
	}
	return name + lines[len(name):]
}

// wrap fills indented lines of helpWidth with the words of a text.
func wrap(text, indent string) string {
	words := strings.Fields(text)
	if len(words) == 0 {
		return ""
	}
	var lines strings.Builder
	line := indent + words[0]
	for _, word := range words[1:] {
		longer := line + " " + word
		if utf8.RuneCountInString(longer) > helpWidth {
			lines.WriteString(line + "\n")
			longer = indent + word
		}
		line = longer
	}
	return lines.String() + line + "\n"
}
