// Package bootstrapsim simulates the bootstrap of whole clusters, and has only tests. The real
// decision table and the barrier's real state machine run against models of disks, DNS and raft,
// under crashes, freezes and lost messages. docs/design/protocol.md states what must hold.
package bootstrapsim
