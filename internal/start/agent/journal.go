package agent

import (
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// journal collects the warnings and the timeline of a run for its report.
type journal struct {
	log      *zap.Logger
	warnings []string
	warned   map[string]bool // warnings that were already given
	spans    []Span
}

// warn gives a warning that needs no details.
func (j *journal) warn(cause string) { j.warnOf(exit.Message{Msg: cause}) }

// warnOf gives a warning once, in the log and in the report.
func (j *journal) warnOf(m exit.Message) {
	text := m.String()
	if j.warned[text] {
		return
	}
	j.warned[text] = true
	m.Warn(j.log)
	j.warnings = append(j.warnings, text)
}

// warnOfAll gives each of the warnings once.
func (j *journal) warnOfAll(warnings []exit.Message) {
	for _, m := range warnings {
		j.warnOf(m)
	}
}

// span measures a step: defer a.span("discover")().
func (j *journal) span(step string) func() {
	start := time.Now()
	return func() { j.endSpan(step, start) }
}

func (j *journal) endSpan(step string, start time.Time) {
	j.spans = append(j.spans, Span{Step: step, Start: start, Ms: float64(time.Since(start).Microseconds()) / 1000})
}
