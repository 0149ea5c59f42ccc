// Package count words the error for a source that has more or fewer members than --size. All
// sources use it, so that the same mistake always gets the same cause and hints.
package count

import "fmt"

// Message is the cause. one and many name what was counted, such as "address" and "addresses".
func Message(got, size int, one, many string) string {
	if got == 1 {
		many = one
	}
	if size == 0 {
		return fmt.Sprintf("found %d %s", got, many)
	}
	return fmt.Sprintf("found %d %s, but --size is %d", got, many, size)
}

// Hints returns the likely fixes, the likeliest first.
func Hints(got, size int) []string {
	resize := fmt.Sprintf("if the cluster should have %d members, set --size to %[1]d on every node", got)
	if got == 1 {
		resize = "if the cluster should have 1 member, set --size to 1"
	}
	switch {
	case got == 0:
		return nil
	case got < size:
		return []string{resize, "otherwise add the missing members to the discovery source"}
	}
	return []string{resize, "otherwise remove the extra members from the discovery source"}
}
