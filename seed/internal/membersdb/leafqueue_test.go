package membersdb

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

const (
	treePageSize = 512
	// treeSlots is more than the number of nodes in any generated tree. Each slot has two pages.
	treeSlots = 400
)

// node is a page of a generated tree.
type node struct {
	id       uint64
	overflow uint32
	keys     []uint32
	children []uint64 // nil in a leaf
}

// generatedTree is a valid tree with scattered pages. Its keys are so close that small changes reach the bounds.
type generatedTree struct {
	random     *rand.Rand
	slots      []int
	nodes      []*node // The root is first.
	next       uint32  // the lowest key that may follow
	padding    int     // bytes after the number in each key
	unbalanced bool
}

func generateTree(seed uint64) *generatedTree {
	r := rand.New(rand.NewPCG(seed, 0))
	g := &generatedTree{random: r, slots: r.Perm(treeSlots), next: 10, padding: 50 * r.IntN(2), unbalanced: r.IntN(2) == 0}
	g.grow(r.IntN(5))
	return g
}

func (g *generatedTree) grow(height int) uint64 {
	n := &node{id: uint64(2 + 2*g.slots[len(g.nodes)]), overflow: g.random.Uint32N(2)}
	g.nodes = append(g.nodes, n)
	if height == 0 || (g.unbalanced && g.random.IntN(4) == 0) {
		for range g.random.IntN(4) {
			n.keys = append(n.keys, g.next)
			g.next++
		}
		return n.id
	}
	for range 1 + g.random.IntN(4) {
		key := g.next
		g.next += g.random.Uint32N(2)
		n.keys = append(n.keys, key)
		n.children = append(n.children, g.grow(height-1))
		g.next = max(g.next, key+1)
	}
	return n.id
}

// encode writes the node in bbolt's format, with empty values.
func (g *generatedTree) encode(file []byte, n *node) {
	order := binary.NativeEndian
	data := file[n.id*treePageSize:][:treePageSize]
	clear(data)
	order.PutUint64(data, n.id)
	order.PutUint16(data[8:], flagLeaf)
	order.PutUint16(data[10:], uint16(len(n.keys)))
	order.PutUint32(data[12:], n.overflow)
	keySize := 4 + g.padding
	for i, key := range n.keys {
		headAt := pageHeader * (1 + i)
		keyAt := pageHeader*(1+len(n.keys)) + i*keySize
		binary.BigEndian.PutUint32(data[keyAt:], key)
		head := data[headAt+4:]
		if n.children != nil {
			head = data[headAt:]
			order.PutUint16(data[8:], flagBranch)
			order.PutUint64(head[8:], n.children[i])
		}
		order.PutUint32(head, uint32(keyAt-headAt))
		order.PutUint32(head[4:], uint32(keySize))
	}
}

func (g *generatedTree) file() []byte {
	file := make([]byte, (2+2*treeSlots)*treePageSize)
	for _, n := range g.nodes {
		g.encode(file, n)
	}
	return file
}

// damage writes a changed copy of n. The tree may still be valid.
func (g *generatedTree) damage(file []byte, n node) {
	r := g.random
	n.keys = slices.Clone(n.keys)
	n.children = slices.Clone(n.children)
	switch kind := r.IntN(6); {
	case kind < 3 && len(n.keys) > 0:
		n.keys[r.IntN(len(n.keys))] += r.Uint32N(5) - 2
	case kind == 3 && n.children != nil:
		targets := []uint64{g.nodes[r.IntN(len(g.nodes))].id, r.Uint64N(2 * treeSlots), r.Uint64(), 0}
		n.children[r.IntN(len(n.children))] = targets[r.IntN(len(targets))]
	case kind == 4:
		n.overflow = r.Uint32N(20)
	default:
		file[int(n.id)*treePageSize+r.IntN(5*pageHeader)] ^= 1 << r.IntN(8)
		return
	}
	g.encode(file, &n)
}

// walk returns the sorted keys and the pages that a walk has visited. Without a queue, the walk is ordered.
func (g *generatedTree) walk(file []byte, queue *leafQueue) (keys []string, seen pageSet, err error) {
	p := &pageFile{
		f: bytes.NewReader(file), size: int64(len(file)), pageSize: treePageSize, pages: uint64(len(file) / treePageSize),
		quick: &quick{whole: readAhead},
	}
	p.beginWalk()
	collect := func(el element) error {
		keys = append(keys, string(el.key))
		if queue != nil && (len(queue.leaves) > queue.limit || len(queue.keys) > queue.limit*keyBytesPerLeaf+2*treePageSize) {
			return fmt.Errorf("the queue has grown to %d leaves and %d bytes", len(queue.leaves), len(queue.keys))
		}
		return nil
	}
	root, err := p.page(g.nodes[0].id)
	switch {
	case err != nil:
	case queue == nil:
		err = p.each(root, collect)
	default:
		err = p.eachInFileOrder(root, queue, collect)
	}
	slices.Sort(keys)
	return keys, p.seen, err
}

// The small limits put the end of a batch beside every leaf.
func TestFileOrderAgreesWithKeyOrder(t *testing.T) {
	t.Parallel()
	accepted, refused := 0, 0
	for seed := range uint64(120) {
		g := generateTree(seed)
		file := g.file()
		if _, _, err := g.walk(file, nil); err != nil {
			t.Fatalf("seed %d: the tree is not valid: %v", seed, err)
		}
		for _, n := range g.nodes {
			g.damage(file, *n)
			wantKeys, wantSeen, want := g.walk(file, nil)
			for _, limit := range []int{1, 2, 3, 20, 3 * treeSlots} {
				keys, seen, err := g.walk(file, &leafQueue{limit: limit})
				if (err == nil) != (want == nil) {
					t.Fatalf("seed %d, page %d, batches of %d: got %v, want %v", seed, n.id, limit, err, want)
				}
				if err == nil && (!slices.Equal(keys, wantKeys) || !slices.Equal(seen, wantSeen)) {
					t.Fatalf("seed %d, page %d, batches of %d: other keys or pages were visited", seed, n.id, limit)
				}
			}
			if want == nil {
				accepted++
			} else {
				refused++
			}
			g.encode(file, n)
		}
	}
	if min(accepted, refused) < 500 {
		t.Errorf("only %d trees were accepted and %d refused", accepted, refused)
	}
}
