package membersdb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
)

// The leaves of an aged database are scattered. Unless the file is in the page cache, visiting them in
// the order of their keys costs one disk read for each. So the check walks only the branches in that
// order, and visits the leaves in batches, each in the file's order.

const (
	// batchLeaves is the number of leaves in a full batch, which then takes 18 MiB. Each batch is a pass
	// over the file. One is enough for any database within etcd's default quota of 2 GiB.
	batchLeaves = 1 << 19
	// keyBytesPerLeaf is the room for a revision and its length. Longer keys end a batch earlier.
	keyBytesPerLeaf = 20
	// maxGap is the greatest distance in bytes between two leaves that share a read.
	maxGap = 128 << 10
	// maxRun limits the bytes of such a read.
	maxRun = 1 << 20
)

// leafQueue contains the leaves that a walk has not visited yet, and the branch keys around them.
type leafQueue struct {
	limit  int    // the number of leaves in a full batch
	depth  int    // of the bucket's first leaf; 0 until it is visited
	keys   []byte // the branch keys in the order of the walk, each after its length
	newest uint32 // the position of the last key in keys
	leaves []queuedLeaf
}

// queuedLeaf is a page at the depth of the leaves. In an unbalanced tree, it may be a branch.
type queuedLeaf struct {
	id uint64
	// bounds is a position in leafQueue.keys. The page's keys must be at least the key at that position,
	// and less than the next key, if there is one.
	bounds uint32
}

// newLeafQueue allocates all memory at once, because growing slices would double its peak.
func newLeafQueue(limit int) *leafQueue {
	return &leafQueue{limit: limit, keys: make([]byte, 0, limit*keyBytesPerLeaf+maxKey), leaves: make([]queuedLeaf, 0, limit)}
}

// eachInFileOrder is each, but calls fn in another order. It refuses the same trees. The walk must be quick.
func (p *pageFile) eachInFileOrder(pg *page, q *leafQueue, fn func(element) error) error {
	q.depth = 0
	t := &tree{file: p, fn: fn, queue: q}
	if err := t.visit(pg, 0); err != nil {
		return err
	}
	return q.flush(t)
}

// addBound records the branch key that t has just read. It is the upper bound of the leaf before it and
// the lower bound of the next one, so at the end of a batch it belongs to both batches.
func (q *leafQueue) addBound(t *tree) error {
	q.appendKey(t.last)
	if len(q.leaves) < q.limit && len(q.keys) < q.limit*keyBytesPerLeaf {
		return nil
	}
	if err := q.flush(t); err != nil {
		return err
	}
	q.appendKey(t.last)
	return nil
}

// addLeaf queues the child of the last branch key.
func (q *leafQueue) addLeaf(id uint64) {
	q.leaves = append(q.leaves, queuedLeaf{id: id, bounds: q.newest})
}

func (q *leafQueue) appendKey(key []byte) {
	q.newest = uint32(len(q.keys))
	q.keys = binary.AppendUvarint(q.keys, uint64(len(key)))
	q.keys = append(q.keys, key...)
}

// cutKey splits what appendKey has written after the first key.
func cutKey(keys []byte) (key, rest []byte) {
	size, n := binary.Uvarint(keys)
	return keys[n:][:size], keys[n:][size:]
}

// flush visits the queued leaves in the file's order, and empties the queue.
func (q *leafQueue) flush(t *tree) error {
	slices.SortFunc(q.leaves, func(a, b queuedLeaf) int { return cmp.Compare(a.id, b.id) })
	defer func() { t.file.quick.upcoming = nil }()
	subtree := &tree{file: t.file, fn: t.fn}
	for i, leaf := range q.leaves {
		t.file.quick.upcoming = q.leaves[i+1:]
		if err := q.visit(subtree, leaf); err != nil {
			return err
		}
	}
	q.leaves = q.leaves[:0]
	q.keys = q.keys[:0]
	return nil
}

// visit makes the comparisons that an ordered walk makes before, within and after the leaf.
func (q *leafQueue) visit(subtree *tree, leaf queuedLeaf) error {
	lower, rest := cutKey(q.keys[leaf.bounds:])
	subtree.last = append(subtree.last[:0], lower...)
	subtree.leaf = false
	if err := subtree.visitChild(leaf.id, q.depth); err != nil {
		return err
	}
	if len(rest) == 0 {
		return nil
	}
	if upper, _ := cutKey(rest); bytes.Compare(subtree.last, upper) >= 0 {
		return fmt.Errorf("page %d: its last entry is out of order", leaf.id)
	}
	return nil
}

// runSize extends a read of n bytes at an offset, so that it includes the upcoming leaves that are near.
func (p *pageFile) runSize(at, n int64, upcoming []queuedLeaf) int64 {
	for _, leaf := range upcoming {
		if leaf.id >= p.pages {
			break
		}
		size := int64(leaf.id+1)*p.pageSize - at
		if size <= 0 || size > n+maxGap || size > maxRun {
			break
		}
		n = max(n, size)
	}
	return n
}
