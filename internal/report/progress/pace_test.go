package progress

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestPace: the progress of a read has its rate and the time that is left, twice a second.
func TestPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPace()
		for _, tt := range []struct {
			pause      time.Duration
			read, size int64
			want       string
			due        bool
		}{
			{time.Second, 100e6, 300e6, "100 of 300 MB, 100 MB/s, 2s left", true},
			{Interval / 2, 110e6, 300e6, "100 of 300 MB, 100 MB/s, 2s left", false},
			{3*time.Second - Interval/2, 200e6, -1, "200 MB, 50 MB/s", true},
		} {
			time.Sleep(tt.pause)
			if got, due := p.Text(tt.read, tt.size); got != tt.want || due != tt.due {
				t.Errorf("%q, %v, want %q, %v", got, due, tt.want, tt.due)
			}
		}
	})
}
