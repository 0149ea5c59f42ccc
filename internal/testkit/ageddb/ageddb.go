// Package ageddb generates a database that resembles one after months of use. Small values of mixed
// sizes are updated at random and compacted, which scatters the pages over the file. The package makes
// the changes directly with bbolt, because that is much faster than running an etcd server.
package ageddb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

const (
	// bytesPerKey is the share of the finished file that one key takes.
	bytesPerKey = 3020
	// rounds is how often a fifth of the keys is updated and compacted.
	rounds = 6
	// batch is the number of revisions in one transaction, as in etcd's compaction.
	batch = 1000
)

// Fill adds about size bytes to the etcd database at path, which must have no keys.
func Fill(path string, size int64) error {
	db, err := bolt.Open(path, 0o600, &bolt.Options{NoSync: true, NoGrowSync: true, NoFreelistSync: true, FreelistType: bolt.FreelistMapType})
	if err != nil {
		return err
	}
	keys := int(size / bytesPerKey)
	source := rand.NewChaCha8([32]byte{})
	s := &store{db: db, random: rand.New(source), noise: make([]byte, 16<<20), revision: 1, newest: make([]int64, keys)}
	_, _ = source.Read(s.noise) // It never fails.
	err = s.put(s.random.Perm(keys))
	for round := 0; round < rounds && err == nil; round++ {
		err = s.update(s.random.Perm(keys)[:keys/5])
	}
	return errors.Join(err, db.Close())
}

// store is a database whose keys are identified by numbers.
type store struct {
	db       *bolt.DB
	random   *rand.Rand
	noise    []byte  // random bytes from which the values are cut, so that they hardly compress
	revision int64   // the latest
	newest   []int64 // the revision of each key
}

// put writes each key in a new revision.
func (s *store) put(keys []int) error {
	sizes := []int{400, 600, 600, 800, 1000, 1500, 3000, 6000}
	return inBatches(s.db, keys, func(bucket *bolt.Bucket, key int) error {
		s.revision++
		s.newest[key] = s.revision
		size := sizes[key%len(sizes)]
		at := s.random.IntN(len(s.noise) - size)
		value, err := proto.Marshal(&mvccpb.KeyValue{
			Key: fmt.Appendf(nil, "/registry/objects/%08d", key), Value: s.noise[at : at+size],
			CreateRevision: s.revision, ModRevision: s.revision, Version: 1,
		})
		if err != nil {
			return err
		}
		bucket.FillPercent = 0.9 // etcd sets this for appends.
		return bucket.Put(revisionKey(s.revision), value)
	})
}

// update writes the keys again, and deletes their old revisions.
func (s *store) update(keys []int) error {
	before := slices.Sorted(slices.Values(s.newest))
	outdated := map[int64]bool{}
	for _, key := range keys {
		outdated[s.newest[key]] = true
	}
	if err := s.put(keys); err != nil {
		return err
	}
	return inBatches(s.db, before, func(bucket *bolt.Bucket, revision int64) error {
		if !outdated[revision] {
			return nil
		}
		return bucket.Delete(revisionKey(revision))
	})
}

// inBatches calls change with the key bucket and each item, and commits after each batch.
func inBatches[T any](db *bolt.DB, items []T, change func(*bolt.Bucket, T) error) error {
	for part := range slices.Chunk(items, batch) {
		err := db.Update(func(tx *bolt.Tx) error {
			bucket := tx.Bucket([]byte("key"))
			for _, item := range part {
				if err := change(bucket, item); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// revisionKey is the main revision, an underscore, and the sub-revision 0.
func revisionKey(revision int64) []byte {
	key := binary.BigEndian.AppendUint64(nil, uint64(revision))
	key = append(key, '_')
	return binary.BigEndian.AppendUint64(key, 0)
}
