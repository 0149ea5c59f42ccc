package backup

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/fsaccess"
)

const (
	// maxSpare is the most that a temporary copy must leave free. etcd's data may be on the same disk.
	maxSpare = 256 << 20
	// evictionPercent is the free share of a disk below which a kubelet evicts pods by default.
	evictionPercent = 15
	// freeStep is how much of a visible copy is freed at a time.
	freeStep = 16 << 20

	tempPrefix    = "etcdinit-snapshot-"
	visibleSuffix = ".encrypted-copy"
)

// tempCopy is a temporary copy of a snapshot. One goroutine may write while another one reads.
//
// Usually the file has no name, so a killed run leaves nothing. But a kubelet does not find such a file
// when it measures a pod, and would evict other pods to free the disk. A visible copy keeps its name
// instead, and is encrypted with a key that exists only in this process.
type tempCopy struct {
	file    *os.File
	key     cipher.Block // nil if the file has no name
	written int64
}

// newTempCopy creates a copy in dir, if that has room for size bytes.
func newTempCopy(dir string, size int64, inPod bool) (*tempCopy, error) {
	removeLeftovers(dir)
	const mib = 1 << 20
	need := size + min(size, maxSpare)
	disk, known := fsaccess.SpaceOf(dir)
	if known && disk.Free < need {
		return nil, fmt.Errorf("a temporary copy needs %d MiB, and %s has %d MiB free", (need+mib-1)/mib, dir, disk.Free/mib)
	}
	if inPod || (known && nearlyFullAfter(disk, size)) {
		return newVisibleCopy(dir)
	}
	f, err := os.CreateTemp(dir, tempPrefix)
	if err != nil {
		return nil, err
	}
	if err = os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &tempCopy{file: f}, nil
}

// nearlyFullAfter reports whether a kubelet would evict pods after size more bytes are written.
func nearlyFullAfter(disk fsaccess.Space, size int64) bool {
	return disk.Free-size < disk.Total/100*evictionPercent
}

func newVisibleCopy(dir string) (*tempCopy, error) {
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // It never fails.
	key, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(dir, tempPrefix+"*"+visibleSuffix)
	if err != nil {
		return nil, err
	}
	return &tempCopy{file: f, key: key}, nil
}

// removeLeftovers removes the visible copies of killed runs. A concurrent run is not harmed, because
// it keeps its file open.
func removeLeftovers(dir string) {
	entries, _ := os.ReadDir(dir) // Creating the copy reports a directory that cannot be used.
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), tempPrefix) && strings.HasSuffix(entry.Name(), visibleSuffix) {
			_ = os.Remove(filepath.Join(dir, entry.Name())) // It may belong to another user.
		}
	}
}

// append adds p to the copy. It may overwrite p.
func (c *tempCopy) append(p []byte) error {
	c.crypt(p, c.written)
	n, err := c.file.Write(p)
	c.written += int64(n)
	return err
}

// ReadAt reads what was appended.
func (c *tempCopy) ReadAt(p []byte, offset int64) (int, error) {
	n, err := c.file.ReadAt(p, offset)
	c.crypt(p[:n], offset)
	return n, err
}

// crypt encrypts or decrypts the bytes at offset in place, if the copy is visible. Counter mode lets
// the check read pages in any order.
func (c *tempCopy) crypt(p []byte, offset int64) {
	if c.key == nil {
		return
	}
	var counter, skipped [aes.BlockSize]byte
	binary.BigEndian.PutUint64(counter[8:], uint64(offset/aes.BlockSize))
	stream := cipher.NewCTR(c.key, counter[:]) //nolint:gosec // Each file has its own random key.
	within := offset % aes.BlockSize
	stream.XORKeyStream(skipped[:within], skipped[:within])
	stream.XORKeyStream(p, p)
}

// remove frees the copy. Errors are ignored, because the next run removes a file that is left.
func (c *tempCopy) remove() {
	if c.key == nil {
		_ = c.file.Close()
		return
	}
	// Freeing gigabytes takes time, so the file shrinks while a kubelet can still measure it.
	for size := c.written - freeStep; size > 0; size -= freeStep {
		_ = c.file.Truncate(size)
	}
	_ = c.file.Close()
	_ = os.Remove(c.file.Name())
}
