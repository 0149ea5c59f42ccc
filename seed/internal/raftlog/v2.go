package raftlog

import (
	"fmt"
	"strings"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// The fields of a v2 request. etcd's API module no longer has its type.
const (
	v2Method = 2
	v2Path   = 3
	v2Value  = 4

	// wrappedV2 is the field of an InternalRaftRequest that holds a v2 request.
	wrappedV2 = 2
)

// HasV2Writes reports whether an entry after the given index writes a key through the v2 API.
func HasV2Writes(dir string, names []string, after uint64) (bool, error) {
	var first uint64 // the index of the first such entry; 0 for none
	err := eachRecord(dir, names, func(rec *walpb.Record) error {
		if rec.GetType() != wal.EntryType {
			return nil
		}
		var e raftpb.Entry
		if err := proto.Unmarshal(rec.GetData(), &e); err != nil {
			return fmt.Errorf("entry: %w", err)
		}
		if e.GetIndex() <= first { // a new leader has overwritten it
			first = 0
		}
		if first == 0 && e.GetIndex() > after && e.GetType() == raftpb.EntryNormal && writesV2Key(e.GetData()) {
			first = e.GetIndex()
		}
		return nil
	})
	return first > 0, err
}

// writesV2Key recognizes a request that sets a key or makes a directory. The keys of users are below
// /1. etcd keeps its members and its version below /0.
func writesV2Key(data []byte) bool {
	writes := func(request map[protowire.Number]string) bool {
		return (request[v2Method] == "PUT" || request[v2Method] == "POST") && strings.HasPrefix(request[v2Path]+"/", "/1/")
	}
	fields := textFields(data)
	return writes(fields) || writes(textFields([]byte(fields[wrappedV2])))
}

// textFields returns the length-delimited fields of a protobuf message, or nil if it is malformed.
func textFields(data []byte) map[protowire.Number]string {
	fields := map[protowire.Number]string{}
	for len(data) > 0 {
		number, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return nil
		}
		data = data[n:]
		if kind == protowire.BytesType {
			text, _ := protowire.ConsumeBytes(data)
			fields[number] = string(text)
		}
		if n = protowire.ConsumeFieldValue(number, kind, data); n < 0 {
			return nil
		}
		data = data[n:]
	}
	return fields
}
