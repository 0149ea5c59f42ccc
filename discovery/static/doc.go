// Package static reads the peers from the source URL itself:
//
//	static:?peer=a=http://192.0.2.10:2380&peer=b=http://192.0.2.11:2380
//
// README.md has the options and the errors.
package static
