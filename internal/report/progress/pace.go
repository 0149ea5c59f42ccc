package progress

import (
	"fmt"
	"time"
)

// Pace measures the speed of a read.
type Pace struct {
	began, reported time.Time
	last            string
}

// NewPace starts now.
func NewPace() *Pace { return &Pace{began: time.Now()} }

// Text reports the progress: "120 of 1250 MB, 85 MB/s, 13s left". due is true twice a second. A
// size of -1 means unknown.
func (p *Pace) Text(read, size int64) (text string, due bool) {
	now := time.Now()
	if now.Sub(p.reported) < Interval {
		return p.last, false
	}
	p.reported = now
	const mb = 1e6
	rate := float64(read) / max(time.Since(p.began).Seconds(), 1e-3)
	p.last = fmt.Sprintf("%.0f MB, %.0f MB/s", float64(read)/mb, rate/mb)
	if size > 0 && rate > 0 {
		left := time.Duration(float64(size-read) / rate * float64(time.Second)).Round(time.Second)
		p.last = fmt.Sprintf("%.0f of %.0f MB, %.0f MB/s, %s left", float64(read)/mb, float64(size)/mb, rate/mb, left)
	}
	return p.last, true
}

// Checking is Text for the check that follows the read of a database. Its first call is always due.
func (p *Pace) Checking() (text string, due bool) {
	text = "checking the database"
	if p.last == text && time.Since(p.reported) < Interval {
		return text, false
	}
	p.reported = time.Now()
	p.last = text
	return text, true
}

// Last is the most recent text.
func (p *Pace) Last() string { return p.last }

// Elapsed is the time since NewPace.
func (p *Pace) Elapsed() time.Duration { return time.Since(p.began) }
