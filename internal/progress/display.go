package progress

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"go.uber.org/zap"
	"golang.org/x/term"
)

// Display shows what the run waits for: a small table on a terminal; otherwise a log line for
// each change, but only one every countAfter if just numbers change, and one every remindAfter.
type Display struct {
	out  io.Writer
	log  *zap.Logger
	live bool
	// width and height of the terminal, 0: unknown. A longer line would wrap, and only its
	// last part would be rewritten.
	width, height int
	lines         int  // of the table on the screen
	last          Wait // the last one in the log
	began         time.Time
	said          time.Time // when it was logged
	told          bool      // systemd shows it, too
	now           func() time.Time
}

// NewDisplay returns a display that writes to out. If live is set, out is a terminal that
// understands escape sequences.
func NewDisplay(out io.Writer, live bool) *Display {
	return &Display{out: out, live: live, log: zap.NewNop()}
}

// SetLogger sets the logger for waits. It may itself write to the display.
func (p *Display) SetLogger(log *zap.Logger) { p.log = log }

// Live reports whether the display draws a table.
func (p *Display) Live() bool { return p.live }

const (
	// remindAfter is the longest time without a log line while nothing changes.
	remindAfter = 30 * time.Second
	// countAfter is the same while only numbers change: reading a snapshot has new ones twice a
	// second.
	countAfter = 10 * time.Second
)

// withoutNumbers removes numbers and durations, but not those in names: "120 of 1250 MB, 13s
// left" becomes " of MB, left".
func withoutNumbers(text string) string {
	return regexp.MustCompile(`(^| )\d[0-9.hms]*`).ReplaceAllString(text, "")
}

// Show reports a wait.
func (p *Display) Show(w Wait) {
	defer func() { p.told = notifyWait(w) }()
	now := time.Now()
	if p.now != nil {
		now = p.now()
	}
	if p.began.IsZero() {
		p.began = now
	}
	if p.live {
		p.measure()
		p.draw(p.table(w, now))
		return
	}
	quiet := time.Duration(0)
	switch {
	case w.For != p.last.For:
	case w.Cause == p.last.Cause:
		quiet = remindAfter
	case withoutNumbers(w.Cause) == withoutNumbers(p.last.Cause):
		quiet = countAfter
	}
	if now.Sub(p.said) < quiet {
		return
	}
	p.last, p.said = w, now
	fields := []zap.Field{zap.String("seen", w.Cause), zap.Duration("next", w.Next.Round(time.Millisecond))}
	if waited := now.Sub(p.began).Round(time.Second); waited > 0 {
		fields = append(fields, zap.Duration("waited", waited))
	}
	if w.Attempt > 0 {
		fields = append(fields, zap.Int("attempt", w.Attempt))
	}
	p.log.Info("waiting: "+w.For+left(w), fields...)
}

func left(w Wait) string {
	if w.Left <= 0 {
		return ""
	}
	return ", " + w.Left.Round(time.Second).String() + " left"
}

// table is the text for a terminal: what the run waits for, and a row for each missing peer.
func (p *Display) table(w Wait, now time.Time) []string {
	since := func(t time.Time) string { return now.Sub(t).Round(time.Second).String() }
	times := " for " + since(p.began) + left(w) + ", next check in " + max(w.Next, 0).Round(100*time.Millisecond).String()
	if len(w.Rows) == 0 {
		lines := []string{p.fit("waiting: "+w.For, times)}
		if w.Cause != "" {
			lines = append(lines, p.fit("  "+w.Cause, ""))
		}
		return lines
	}
	what, _, _ := strings.Cut(w.For, ", awaiting ") // the rows have it
	lines := []string{p.fit("waiting: "+what, times)}
	rows := w.Rows
	if room := max(p.height-3, 1); p.height > 0 && len(rows) > room {
		rows = rows[:room]
	}
	name, url := 0, 0
	for _, r := range rows {
		name, url = max(name, utf8.RuneCountInString(r.Name)), max(url, utf8.RuneCountInString(r.URL))
	}
	for _, r := range rows {
		lines = append(lines, p.fit(fmt.Sprintf("  %-*s  %-*s  %s for %s: %s", name, r.Name, url, r.URL, r.State, since(r.Since), r.Why), ""))
	}
	if more := len(w.Rows) - len(rows); more > 0 {
		lines = append(lines, p.fit(fmt.Sprintf("  and %d more", more), ""))
	}
	return lines
}

// measure reads the terminal's size. If that fails, the last known size stays.
func (p *Display) measure() {
	if f, ok := p.out.(*os.File); ok {
		if width, height, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			p.width, p.height = width, height
		}
	}
}

// draw replaces the last table by this one.
func (p *Display) draw(lines []string) {
	fmt.Fprint(p.out, p.erase()+strings.Join(lines, "\n"))
	p.lines = len(lines)
}

// erase removes the table from the screen. The cursor is in its last line.
func (p *Display) erase() string {
	up := ""
	if p.lines > 1 {
		up = fmt.Sprintf("\x1b[%dA", p.lines-1)
	}
	p.lines = 0
	return "\r" + up + "\x1b[J"
}

// fit shortens what the run waits for, not the time that is left.
func (p *Display) fit(what, left string) string {
	text, room := []rune(what), p.width-1-len(left)
	if p.width > 0 && len(text) > room {
		what = string(text[:max(0, room-1)]) + "…"
	}
	if text = []rune(what + left); p.width > 0 && len(text) >= p.width {
		text = text[:p.width-1]
	}
	return string(text)
}

// Write replaces the table by a log line.
func (p *Display) Write(line []byte) (int, error) {
	p.Clear()
	return p.out.Write(line)
}

// Clear removes the table, so that the next output stands alone.
func (p *Display) Clear() {
	if p != nil && p.told {
		p.told = false
		notifyEnd()
	}
	if p != nil && p.live && p.lines > 0 {
		fmt.Fprint(p.out, p.erase())
	}
}
