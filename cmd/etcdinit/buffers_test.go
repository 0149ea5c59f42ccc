package main

import (
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

func TestSnapshotMessageGetsSmallBuffer(t *testing.T) {
	t.Parallel()
	size := proto.Size(&etcdserverpb.SnapshotResponse{RemainingBytes: 8 << 30, Blob: make([]byte, 32<<10), Version: "3.7.0"})
	if got := cap(*mem.DefaultBufferPool().Get(size)); got > 2*size {
		t.Errorf("a message of %d bytes gets a buffer of %d", size, got)
	}
}
