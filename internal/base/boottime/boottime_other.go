//go:build !linux

package boottime

import "time"

// Now is the wall clock: systems without CLOCK_BOOTTIME stop their
// monotonic clocks while the machine sleeps.
func Now() time.Duration { return time.Duration(time.Now().UnixNano()) }
