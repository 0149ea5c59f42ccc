// Package boottime is a clock that keeps running while the machine is suspended. Decisions use it
// to notice that what they observed is too old to act on.
package boottime
