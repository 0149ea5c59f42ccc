package progress

import "time"

// adviceAfter is how long a wait must have had the same advice before it is shown. Most waits end by
// themselves, for example because the other members start a moment later.
const adviceAfter = 5 * time.Second

// adviceTimes records when each advice of the current wait first applied. Each has its own time, so
// a new problem late in a wait starts without advice, and two problems that alternate still get theirs.
type adviceTimes map[string]time.Time

// due returns w without its hints and commands, unless they first applied at least adviceAfter ago.
func (t adviceTimes) due(w Wait, now time.Time) Wait {
	advice := w.Why.Advice()
	if advice == "" {
		return w
	}
	first, known := t[advice]
	if !known {
		first = now
		t[advice] = now
	}
	if now.Sub(first) >= adviceAfter {
		return w
	}
	return w.Because(w.Why.WithoutAdvice())
}
