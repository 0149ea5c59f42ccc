package discovery

import (
	"fmt"
	"maps"
	"slices"
)

// String returns a short name for the kind.
//
// Deprecated: Compare the kind with the constants, and print the Error itself.
func (k Kind) String() string {
	switch k {
	case Retry:
		return "retry"
	case Config:
		return "config"
	case Unusable:
		return "unusable"
	case NotSelf:
		return "not self"
	case Plugin:
		return "plugin"
	}
	return "unknown"
}

// String describes the progress in one line.
//
// Deprecated: Format the fields of Progress.
func (p Progress) String() string {
	if p.Err == nil {
		return fmt.Sprintf("attempt %d: %d peers, complete", p.Attempt, p.Got)
	}
	line := fmt.Sprintf("attempt %d: %v, next try in %s", p.Attempt, p.Err, round(p.Next))
	if p.Left > 0 {
		line += fmt.Sprintf(", %s left", round(p.Left))
	}
	return line
}

// Schemes lists the schemes that Open accepts, sorted.
//
// Deprecated: Use slices.Sorted(maps.Keys(r)).
func (r Registry) Schemes() []string {
	return slices.Sorted(maps.Keys(r))
}
