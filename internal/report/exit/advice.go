package exit

import "strings"

// Advice returns the first hint of the message or, failing that, its first command. It is "" if there is neither.
func (m Message) Advice() string {
	if hints := lines(m.Hints); len(hints) > 0 {
		return hints[0]
	}
	return strings.Join(m.Commands[:min(len(m.Commands), 1)], "")
}

// WithoutAdvice returns the cause and the evidence of the message.
func (m Message) WithoutAdvice() Message {
	m.Hints = nil
	m.Commands = nil
	return m
}
