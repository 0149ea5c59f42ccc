package progress

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// screen is the size of a terminal, or 0 if it is unknown. The table must fit: of a line that
// wraps, only the last part would be redrawn.
type screen struct{ width, height int }

// table is the text for a terminal: what the run waits for, and a row for each missing peer.
func (s screen) table(w Wait, waited time.Duration, now time.Time) []string {
	times := " for " + waited.String() + timeLeft(w) + ", next check in " + w.Next.Round(100*time.Millisecond).String()
	if len(w.Rows) == 0 {
		lines := []string{s.fit("waiting: "+w.For, times)}
		text := "  " + w.Cause
		if body := w.Why.Body(); body != "" {
			text = "  " + w.Why.Msg + "\n" + body
		}
		for line := range strings.SplitSeq(text, "\n") {
			if strings.TrimSpace(line) != "" && (s.height == 0 || len(lines) < max(s.height-1, 2)) {
				lines = append(lines, s.fit(line, ""))
			}
		}
		return lines
	}
	lines := []string{s.fit("waiting: "+cmp.Or(w.Title, w.For), times)}
	rows := w.Rows
	if room := max(s.height-3, 1); s.height > 0 && len(rows) > room {
		rows = rows[:room]
	}
	name := 0
	url := 0
	for _, r := range rows {
		name = max(name, utf8.RuneCountInString(r.Name))
		url = max(url, utf8.RuneCountInString(r.URL))
	}
	for _, r := range rows {
		since := now.Sub(r.Since).Round(time.Second)
		lines = append(lines, s.fit(fmt.Sprintf("  %-*s  %-*s  %s for %s: %s", name, r.Name, url, r.URL, r.State, since, r.Why), ""))
	}
	if more := len(w.Rows) - len(rows); more > 0 {
		lines = append(lines, s.fit(fmt.Sprintf("  and %d more", more), ""))
	}
	return lines
}

// fit joins text and suffix to one line of the screen. It shortens the text first.
func (s screen) fit(text, suffix string) string {
	if s.width == 0 {
		return text + suffix
	}
	runes := []rune(text)
	room := s.width - 1 - len(suffix)
	if len(runes) > room {
		text = string(runes[:max(0, room-1)]) + "…"
	}
	line := []rune(text + suffix)
	return string(line[:min(len(line), s.width-1)])
}

func timeLeft(w Wait) string {
	if w.Left <= 0 {
		return ""
	}
	return ", " + w.Left.Round(time.Second).String() + " left"
}

// sortRows sorts by name, with etcd-2 before etcd-10, and then by URL.
func sortRows(rows []Row) {
	number := regexp.MustCompile(`\d+`)
	key := func(r Row) string {
		return number.ReplaceAllStringFunc(r.Name+" "+r.URL, func(digits string) string { return fmt.Sprintf("%020s", digits) })
	}
	slices.SortStableFunc(rows, func(a, b Row) int { return strings.Compare(key(a), key(b)) })
}
