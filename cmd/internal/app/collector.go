package app

import "runtime/debug"

// Values of GOGC. The collector begins at a heap of 4 MB × percent / 100.
const (
	// rarely: a run that does not wait makes less than 8 MB of garbage. Collecting that takes
	// longer than leaving it, and the collector needs more memory than it frees.
	rarely = 200
	// early is for clusters of more than usualMembers. Their rounds make enough garbage to fill
	// any heap, so its limit decides how much memory the run takes.
	early        = 50
	usualMembers = 9
)

// collect sets how early garbage is collected, unless the user has set GOGC.
func (a *app) collect(percent int) {
	if a.lookupEnv("GOGC") == "" {
		debug.SetGCPercent(percent)
	}
}

// meeting is told the size of the cluster before its members are asked.
func (a *app) meeting(members int) {
	if members > usualMembers {
		a.collect(early)
	}
}
