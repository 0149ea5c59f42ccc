// Package phrase formats lists, members and durations for messages.
package phrase

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// List joins the items with sep; "none" if there is no item.
func List[T any](items []T, sep string, text func(T) string) string {
	if len(items) == 0 {
		return "none"
	}
	parts := make([]string, len(items))
	for i, item := range items {
		parts[i] = text(item)
	}
	return strings.Join(parts, sep)
}

// Unnamed stands for the name of a member that has not published one yet.
const Unnamed = "a member without a name"

// Member names a member by its name and its ID.
func Member(name string, id fmt.Stringer) string {
	return cmp.Or(name, Unnamed) + " (ID " + id.String() + ")"
}

// Age formats a duration for humans.
func Age(d time.Duration) string {
	switch {
	case d >= 48*time.Hour:
		return strconv.Itoa(int(d.Hours()/24)) + " days"
	case d >= 2*time.Hour:
		return strconv.Itoa(int(d.Hours())) + " hours"
	case d >= 2*time.Minute:
		return strconv.Itoa(int(d.Minutes())) + " minutes"
	}
	return strconv.Itoa(int(max(d, 0).Seconds())) + " seconds"
}
