package snapfile

import (
	"bytes"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap/snappb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v2store"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

func marshal(tb testing.TB, message proto.Message) []byte {
	tb.Helper()
	data, err := proto.Marshal(message)
	require.NoError(tb, err)
	return data
}

func withChecksum(tb testing.TB, body []byte) []byte {
	tb.Helper()
	return marshal(tb, &snappb.Snapshot{Crc: new(crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli))), Data: body})
}

func storeWith(members ...*membership.Member) v2store.Store {
	store := v2store.New(clusterPrefix, keysPrefix)
	membership.NewClusterFromMembers(zap.NewNop(), 1, members).Store(store)
	return store
}

func raftSnapshotOf(tb testing.TB, store v2store.Store) []byte {
	tb.Helper()
	data, err := store.Save()
	require.NoError(tb, err)
	position := &raftpb.SnapshotMetadata{Index: new(uint64(9)), Term: new(uint64(2)), ConfState: &raftpb.ConfState{Voters: []uint64{1}}}
	return marshal(tb, &raftpb.Snapshot{Data: data, Metadata: position})
}

// The reader refuses what etcd refuses, and reads the same from every file that etcd can write.
func FuzzOpenAgainstEtcd(f *testing.F) {
	body := raftSnapshotOf(f, storeWith(&membership.Member{ID: 1}))
	file := withChecksum(f, body)
	for _, data := range [][]byte{
		nil, body, body[:len(body)-1], slices.Concat(body, body),
		file, file[:len(file)/2], slices.Concat(file, []byte{0}), bytes.Replace(file, []byte("Root"), []byte("Boot"), 1),
		marshal(f, &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: new(uint64(1))}}),
	} {
		f.Add(data, true)
		f.Add(data, false)
	}
	path := filepath.Join(f.TempDir(), "fuzz.snap")
	f.Fuzz(func(t *testing.T, data []byte, addChecksum bool) {
		if addChecksum {
			data = withChecksum(t, data)
		}
		require.NoError(t, os.WriteFile(path, data, 0o600))
		want, etcdErr := snap.Read(zap.NewNop(), path)
		got, err := open(path)
		if err != nil {
			require.ErrorIs(t, err, ErrCorrupt)
			if etcdErr == nil && len(data) <= otherFieldsLimit {
				assert.NotEqual(t, withChecksum(t, marshal(t, want)), data, "etcd writes such a file")
			}
			return
		}
		defer got.file.Close()
		require.NoError(t, etcdErr)
		assert.True(t, proto.Equal(want.GetMetadata(), got.metadata))
		store, err := io.ReadAll(got.store)
		require.NoError(t, err)
		assert.Equal(t, string(want.GetData()), string(store))
		_, _, _ = Members(path) // No store may cause a panic.
	})
}

// No name, key or value makes the members differ from those that etcd reads.
func FuzzMembersAgainstEtcd(f *testing.F) {
	f.Add(uint64(2), "m2", true, "key", "value", uint16(1))
	f.Add(uint64(1<<63), `"Children":{`, false, "0/members", `{"Path":"/0/members","Children":{}}`, uint16(60_000))
	path := filepath.Join(f.TempDir(), "fuzz.snap")
	f.Fuzz(func(t *testing.T, id uint64, name string, learner bool, key, value string, repeat uint16) {
		if !filepath.IsLocal(key) || !utf8.ValidString(name) || len(name)+len(value) > 1000 {
			t.Skip()
		}
		started := &membership.Member{ID: types.ID(id), Name: name, ClientURLs: []string{name}}
		started.RaftAttributes = membership.RaftAttributes{PeerURLs: []string{value}, IsLearner: learner}
		store := storeWith(started, &membership.Member{ID: 1})
		if _, err := store.Set(keysPrefix+"/"+key, false, strings.Repeat(value, int(repeat)), v2store.TTLOptionSet{}); err != nil {
			t.Skip()
		}
		require.NoError(t, os.WriteFile(path, withChecksum(t, raftSnapshotOf(t, store)), 0o600))
		want, _ := membership.MembersFromStore(zap.NewNop(), store)
		got, _, err := Members(path)
		require.NoError(t, err)
		assert.ElementsMatch(t, slices.Collect(maps.Values(want)), got)
	})
}
