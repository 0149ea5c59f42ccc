// Package barrier lets the agents of a new cluster agree on the disks that it starts with,
// before any of them lets its etcd start.
//
// Machine is the part without I/O: what an agent knows about its peers from its rounds of
// probes. Barrier is the part with sockets: it answers peers on the member's own peer URLs and
// dials theirs. Package agent decides what follows from a View. README.md is the
// specification.
package barrier
