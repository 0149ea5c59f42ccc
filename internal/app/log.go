package app

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"go.etcd.io/etcd/client/pkg/v3/logutil"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/term"

	"github.com/etcdinit/etcdinit/internal/agent"
)

// newLogger logs with etcd's own encoder settings, so that the lines of both programs look the
// same.
func newLogger(level, format string, w io.Writer) (*zap.Logger, error) {
	lvl, err := zapcore.ParseLevel(level)
	if err != nil || lvl > zapcore.ErrorLevel { // above it, errors would not be logged
		return nil, fmt.Errorf("--log-level %q (or ETCDINIT_LOG_LEVEL) is not one of debug, info, warn, error", level)
	}
	cfg := logutil.DefaultZapLoggerConfig.EncoderConfig
	var enc zapcore.Encoder
	switch format {
	case "json":
		enc = zapcore.NewJSONEncoder(cfg)
	case "console":
		enc = zapcore.NewConsoleEncoder(cfg)
	default:
		return nil, fmt.Errorf("--log-format %q (or ETCDINIT_LOG_FORMAT) is not console or json", format)
	}
	return zap.New(zapcore.NewCore(enc, zapcore.Lock(zapcore.AddSync(w)), lvl)), nil
}

// progress shows what the run waits for: a small table on a terminal; otherwise a log line for
// each change, but only one every countAfter if just numbers change, and one every remindAfter.
type progress struct {
	out  io.Writer
	log  *zap.Logger
	live bool
	// width and height of the terminal, 0: unknown. A longer line would wrap, and only its
	// last part would be rewritten.
	width, height int
	lines         int        // of the table on the screen
	last          agent.Wait // the last one in the log
	began         time.Time
	said          time.Time // when it was logged
	told          bool      // systemd shows it, too
	now           func() time.Time
}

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

func (p *progress) wait(w agent.Wait) {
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

func left(w agent.Wait) string {
	if w.Left <= 0 {
		return ""
	}
	return ", " + w.Left.Round(time.Second).String() + " left"
}

// table is the text for a terminal: what the run waits for, and a row for each missing peer.
func (p *progress) table(w agent.Wait, now time.Time) []string {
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
func (p *progress) measure() {
	if f, ok := p.out.(*os.File); ok {
		if width, height, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			p.width, p.height = width, height
		}
	}
}

// draw replaces the last table by this one.
func (p *progress) draw(lines []string) {
	fmt.Fprint(p.out, p.erase()+strings.Join(lines, "\n"))
	p.lines = len(lines)
}

// erase removes the table from the screen. The cursor is in its last line.
func (p *progress) erase() string {
	up := ""
	if p.lines > 1 {
		up = fmt.Sprintf("\x1b[%dA", p.lines-1)
	}
	p.lines = 0
	return "\r" + up + "\x1b[J"
}

// fit shortens what the run waits for, not the time that is left.
func (p *progress) fit(what, left string) string {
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
func (p *progress) Write(line []byte) (int, error) {
	p.clear()
	return p.out.Write(line)
}

// clear removes the table, so that the next output stands alone.
func (p *progress) clear() {
	if p != nil && p.told {
		p.told = false
		notifyEnd()
	}
	if p != nil && p.live && p.lines > 0 {
		fmt.Fprint(p.out, p.erase())
	}
}
