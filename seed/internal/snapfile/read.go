package snapfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"

	"go.etcd.io/etcd/server/v3/etcdserver/api/snap/snappb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdinit/etcdinit/seed/internal/regular"
)

// snapLimit is the size of the largest .snap file that is read. Without v2 keys, such a file has
// less than a megabyte.
const snapLimit = 256 << 20

// ErrCorrupt is the cause of the error for a .snap file that etcd would skip.
var ErrCorrupt = errors.New("the snapshot file is corrupt")

// HasV2Keys reports whether the v2 store in the .snap file at path has keys of users. It also
// returns the index of the last entry that the store has applied. Names that begin with an underscore
// count only with hidden.
func HasV2Keys(path string, hidden bool) (has bool, index uint64, err error) {
	snapshot, err := read(path)
	if err != nil {
		return false, 0, err
	}
	var store struct {
		Root struct {
			Children map[string]struct{ Children map[string]struct{} }
		}
	}
	if len(snapshot.GetData()) > 0 {
		if err := json.Unmarshal(snapshot.GetData(), &store); err != nil {
			return false, 0, fmt.Errorf("%s: v2 store: %w", path, err)
		}
	}
	for name := range store.Root.Children[strings.TrimPrefix(keysPrefix, "/")].Children {
		has = has || hidden || !strings.HasPrefix(name, "_")
	}
	return has, snapshot.GetMetadata().GetIndex(), nil
}

// Voters returns the voters that the .snap file at path lists.
func Voters(path string) ([]uint64, error) {
	snapshot, err := read(path)
	return snapshot.GetMetadata().GetConfState().GetVoters(), err
}

func read(path string) (*raftpb.Snapshot, error) {
	data, err := regular.Read(path, snapLimit)
	if err != nil {
		return nil, err
	}
	var file snappb.Snapshot
	var snapshot raftpb.Snapshot
	if proto.Unmarshal(data, &file) != nil || len(file.GetData()) == 0 ||
		crc32.Checksum(file.GetData(), crc32.MakeTable(crc32.Castagnoli)) != file.GetCrc() ||
		proto.Unmarshal(file.GetData(), &snapshot) != nil {
		return nil, fmt.Errorf("%s: %w", path, ErrCorrupt)
	}
	return &snapshot, nil
}
