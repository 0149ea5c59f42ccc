package snapfile

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/etcdinit/etcdinit/internal/base/smallfile"
)

const (
	// snapLimit is the size of the largest .snap file that is searched for v2 keys. Without such keys, a file
	// has less than a megabyte.
	snapLimit = 256 << 20
	// membersLimit is how much of a v2 store is searched for the members. They precede the keys of users,
	// because the store's SaveNoCopy sorts each directory.
	membersLimit = 1 << 20
)

// HasV2Keys reports whether the v2 store in the .snap file at path has keys of users. It also
// returns the index of the last entry that the store has applied. Names that begin with an underscore
// count only with hidden.
func HasV2Keys(path string, hidden bool) (has bool, index uint64, err error) {
	if info, err := os.Stat(path); err == nil && info.Size() > snapLimit {
		return false, 0, fmt.Errorf("read %s: %w: the limit is %d KiB", path, smallfile.ErrTooLarge, snapLimit>>10)
	}
	s, err := open(path)
	if err != nil {
		return false, 0, err
	}
	defer s.file.Close()
	data := make([]byte, s.store.Size())
	if _, err := io.ReadFull(s.store, data); err != nil {
		return false, 0, err
	}
	var store struct {
		Root struct {
			Children map[string]struct{ Children map[string]struct{} }
		}
	}
	if len(data) > 0 {
		if err := json.Unmarshal(data, &store); err != nil {
			return false, 0, fmt.Errorf("%s: v2 store: %w", path, err)
		}
	}
	for name := range store.Root.Children[strings.TrimPrefix(keysPrefix, "/")].Children {
		has = has || hidden || !strings.HasPrefix(name, "_")
	}
	return has, s.metadata.GetIndex(), nil
}

// Members returns the members in the v2 store of the .snap file at path, in any order, and the file's
// position in the log. Its memory does not depend on the size of the store.
func Members(path string) ([]*membership.Member, *raftpb.SnapshotMetadata, error) {
	s, err := open(path)
	if err != nil {
		return nil, nil, err
	}
	defer s.file.Close()
	members, err := decodeMembers(json.NewDecoder(io.LimitReader(s.store, membersLimit)))
	if err != nil {
		return nil, nil, fmt.Errorf("%s: v2 store: %w", path, err)
	}
	return members, s.metadata, nil
}

// decodeMembers reads the directory /0/members, as etcd's nodeToMember does.
func decodeMembers(store *json.Decoder) ([]*membership.Member, error) {
	for _, key := range []string{"Root", "Children", "0", "Children", "members", "Children"} {
		if err := seekKey(store, key); err != nil {
			return nil, err
		}
	}
	var nodes map[string]struct {
		Children map[string]struct{ Value string }
	}
	if err := store.Decode(&nodes); err != nil {
		return nil, err
	}
	members := make([]*membership.Member, 0, len(nodes))
	for name, node := range nodes {
		id, err := types.IDFromString(name)
		if err != nil {
			return nil, err
		}
		m := &membership.Member{ID: id}
		if err := json.Unmarshal([]byte(node.Children["raftAttributes"].Value), &m.RaftAttributes); err != nil {
			return nil, err
		}
		if published, found := node.Children["attributes"]; found {
			if err := json.Unmarshal([]byte(published.Value), &m.Attributes); err != nil {
				return nil, err
			}
		}
		members = append(members, m)
	}
	return members, nil
}

// seekKey enters the next object, and stops before the value of a key.
func seekKey(decoder *json.Decoder, key string) error {
	opening, err := decoder.Token()
	if err != nil {
		return err
	}
	for opening == json.Delim('{') && decoder.More() {
		name, err := decoder.Token()
		if err != nil || name == key {
			return err
		}
		var skipped json.RawMessage
		if err := decoder.Decode(&skipped); err != nil {
			return err
		}
	}
	return fmt.Errorf("the key %q is missing", key)
}
