package main

import (
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/mem"
)

// A message of etcd's snapshot stream is slightly larger than 32 KiB. For that size, gRPC's own pool takes
// a buffer of 1 MiB and clears all of it, which was a fifth of the processor time of a copy. The sizes here
// are gRPC's, and 40 KiB. The pool serves the whole process, so no package that others import sets it.
func init() { //nolint:gochecknoinits // gRPC allows this call only during initialization
	experimental.SetDefaultBufferPool(mem.NewTieredBufferPool(256, 4<<10, 16<<10, 32<<10, 40<<10, 1<<20))
}
