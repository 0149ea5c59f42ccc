package exit

import "slices"

// Usage is the error for settings with which a command cannot run. It is nil if err is.
func Usage(err error) error {
	if err == nil {
		return nil
	}
	return &Error{Status: Config, Reason: ReasonUsage, Err: err}
}

// UsageWithHints is a usage error with those of the hints that are not empty.
func UsageWithHints(cause string, hints ...string) error {
	hints = slices.DeleteFunc(hints, func(hint string) bool { return hint == "" })
	return &Error{Status: Config, Reason: ReasonUsage, Msg: cause, Hints: hints}
}
