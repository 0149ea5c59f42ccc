// Package execplugin asks a plugin, an executable that prints the peers:
//
//	exec:members?file=/etc/etcdinit/members
//
// The contract is plugins/README.md.
package execplugin
