// Package barrier lets the agents of a new cluster agree on the disks that it starts with, before
// any of them lets its etcd start.
//
// Each agent serves its state on its member's peer URLs and probes the peer URLs of the other
// members in rounds. Only the answer to a probe counts as evidence. An incoming request can only
// make the next round start sooner.
//
// Machine holds what an agent has learned from its rounds, and does no I/O. Barrier adds the
// server and the probes. Both produce a View, from which the caller chooses its next step. The
// protocol is specified in docs/design.
package barrier
