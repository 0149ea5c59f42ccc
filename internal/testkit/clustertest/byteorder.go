package clustertest

import (
	"crypto/sha256"
	"encoding/binary"
	"hash/fnv"
	"slices"
)

// InOtherByteOrder returns a snapshot whose meta pages are those of an architecture with the other byte
// order. Its other pages stay as they are, because no reader gets that far. The checksums are correct.
func InOtherByteOrder(snapshot []byte) []byte {
	const metaAt, pageSizeAt, checksumAt = 16, 24, 72
	db := slices.Clone(snapshot[:len(snapshot)-sha256.Size])
	pageSize := binary.NativeEndian.Uint32(db[pageSizeAt:])
	for _, page := range [][]byte{db, db[pageSize:]} {
		rest := page
		// These are the widths of the fields of bbolt's common.Page and common.Meta.
		for _, width := range []int{8, 2, 2, 4, 4, 4, 4, 4, 8, 8, 8, 8, 8} {
			slices.Reverse(rest[:width])
			rest = rest[width:]
		}
		checksum := fnv.New64a()
		_, _ = checksum.Write(page[metaAt:checksumAt]) // A hash never fails.
		binary.NativeEndian.PutUint64(rest, checksum.Sum64())
		slices.Reverse(rest[:8])
	}
	digest := sha256.Sum256(db)
	return append(db, digest[:]...)
}
