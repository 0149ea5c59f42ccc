package clustertest

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"testing"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// SnapshotAt returns a snapshot with one entry for each revision from 2 up to the given one.
func SnapshotAt(t *testing.T, revision uint64) []byte {
	t.Helper()
	dir := t.TempDir()
	empty := Snapshot(t)
	path := filepath.Join(dir, "member", "snap", "db")
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, empty[:len(empty)-sha256.Size], 0o600)); err != nil {
		t.Fatal(err)
	}
	db, err := bolt.Open(path, 0o600, &bolt.Options{NoSync: true, NoFreelistSync: true})
	if err != nil {
		t.Fatal(err)
	}
	value, _ := proto.Marshal(&mvccpb.KeyValue{Key: []byte("k"), Value: make([]byte, 1000)}) // it has no field that can fail
	err = db.Update(func(tx *bolt.Tx) (err error) {
		for r := uint64(2); r <= revision && err == nil; r++ {
			key := append(binary.BigEndian.AppendUint64(nil, r), '_', 0, 0, 0, 0, 0, 0, 0, 0)
			err = tx.Bucket([]byte("key")).Put(key, value)
		}
		return err
	})
	if err = errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	return SnapshotOf(t, dir)
}
