package progress

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// shortenedNote ends a wait that is taller than the screen.
const shortenedNote = "(a larger window shows more)"

// Screen is the size of a terminal, or zero if that is unknown.
type Screen struct{ Width, Height int }

// Lines returns what the run waits for, and the cause in the form of an error. The terminal wraps long lines.
// Together they fit its height, because rows that have scrolled out cannot be redrawn.
func (s Screen) Lines(w Wait, waited time.Duration) []string {
	next := w.Next.Round(100 * time.Millisecond)
	heading := "waiting: " + cmp.Or(w.Title, w.For) + " for " + waited.String() + timeLeft(w) + ", next check in " + next.String()
	why := w.Why
	if why.Body() == "" {
		why.Msg = w.Cause
	}
	why.Hints = slices.DeleteFunc(slices.Clone(why.Hints), func(hint string) bool { return slices.Contains(w.LastResort, hint) })

	lines := messageLines(heading, why)
	for !s.fits(lines) {
		shorter, ok := shorten(why)
		if !ok {
			return s.crop(lines)
		}
		why = shorter
		lines = append(messageLines(heading, why), shortenedNote)
	}
	return lines
}

func messageLines(heading string, m exit.Message) []string {
	lines := strings.Split(heading+"\n  "+m.Text(), "\n")
	return slices.DeleteFunc(lines, func(line string) bool { return strings.TrimSpace(line) == "" })
}

// shorten removes the least important part of a message. The cause, the first detail and the first hint stay.
// The commands go together, because a part of them could do harm.
func shorten(m exit.Message) (shorter exit.Message, ok bool) {
	switch {
	case len(m.Details) > 1:
		m.Details = m.Details[:len(m.Details)-1]
	case len(m.Commands) > 0:
		m.Commands = nil
	case len(m.Hints) > 1:
		m.Hints = m.Hints[:len(m.Hints)-1]
	case m.Note != "":
		m.Note = ""
	default:
		return m, false
	}
	return m, true
}

// crop takes rows from the tallest line until the lines fit, and then drops the last lines.
func (s Screen) crop(lines []string) []string {
	for !s.fits(lines) {
		tallest := slices.MaxFunc(lines, func(a, b string) int { return s.rows(a) - s.rows(b) })
		rows := s.rows(tallest)
		if rows == 1 {
			return lines[:s.room()]
		}
		kept := []rune(tallest)[:(min(rows, s.room()+1)-1)*s.Width-1]
		lines[slices.Index(lines, tallest)] = string(kept) + "…"
	}
	return lines
}

// room is the number of rows for a wait.
func (s Screen) room() int { return max(s.Height-1, 1) }

func (s Screen) fits(lines []string) bool { return s.Height == 0 || s.rows(lines...) <= s.room() }

// rows counts the rows that the lines take when the terminal has wrapped them.
func (s Screen) rows(lines ...string) int {
	rows := len(lines)
	if s.Width == 0 {
		return rows
	}
	for _, line := range lines {
		rows += max(utf8.RuneCountInString(line)-1, 0) / s.Width
	}
	return rows
}

func timeLeft(w Wait) string {
	if w.Left <= 0 {
		return ""
	}
	return ", " + w.Left.Round(time.Second).String() + " left"
}
