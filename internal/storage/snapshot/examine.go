package snapshot

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/storage/encryption"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
	"github.com/etcdinit/etcdinit/seed"
)

const (
	// minDatabase is the size of the smallest database.
	minDatabase = 16 << 10
	// headSize is how much of a file shows its format. No snapshot is smaller, even if it is compressed.
	headSize = 512
)

// errUnknownFormat is the problem of a file that may contain a snapshot.
var errUnknownFormat = errors.New("it is encrypted or packed with something other than age, gzip, zstd or zip")

// candidate is a snapshot in a location.
type candidate struct {
	file     snapstore.Entry
	revision int64
	problem  error // why the revision cannot be read, or nil
}

// examine reads the revision of a file that another tool wrote. It returns nil for a file that is no
// snapshot, and an error only if the location fails or the unpacking is stopped.
func (l *Listing) examine(ctx context.Context, file snapstore.Entry, pass comparison) (*candidate, error) {
	if strings.HasSuffix(file.Name, ".part") || l.isCopy(file) { // etcdctl has not finished a .part file
		return nil, nil
	}
	pages := &pageReader{ctx: ctx, listing: l, file: file, comparison: pass}
	defer pages.close()
	head := make([]byte, headSize)
	n, _ := pages.ReadAt(head, 0)
	c := &candidate{file: file}
	if pages.decrypted { // the suffix no longer suggests an unreadable snapshot
		file.Name = strings.TrimSuffix(file.Name, snapstore.EncryptedSuffix)
	}
	switch head = head[:n]; {
	case seed.BeginsLikeSnapshot(head):
		c.revision, c.problem = seed.SnapshotRevision(pages)
	case pages.failure == nil && mayContainSnapshot(file, head, pages):
		c.problem = errUnknownFormat
	}
	switch failure := pages.failure; {
	case failure == nil && c.problem == nil && c.revision == 0:
		return nil, nil
	case failure == nil:
		return c, nil
	case snapstore.IsDenied(failure), snapstore.IsArchived(failure):
		if !suggestsSnapshot(file) {
			return nil, nil
		}
	case encryption.IsKeyError(failure) && file.Size < headSize:
		return nil, nil
	case exit.Of(failure) != exit.Unusable:
		return nil, failure
	}
	c.problem = pages.failure
	return c, nil
}

// copyTime is how long a script may take to encrypt or pack a snapshot that it has just saved.
const copyTime = time.Hour

// isCopy reports whether a file is a kept or encrypted copy of another one in the listing. Names of other
// tools may be reused, so a much later file has other content.
func (l *Listing) isCopy(file snapstore.Entry) bool {
	original, listed := l.find(stem(file.Name))
	if !listed || original.Name == file.Name {
		return false
	}
	_, ofOurs := snapstore.ParseName(original.Name)
	soonAfter := file.Modified.Sub(original.Modified) <= copyTime
	return ofOurs || (namesUnknownFormat(file.Name) && soonAfter)
}

// stem is a name without its last extension.
func stem(name string) string { return strings.TrimSuffix(name, path.Ext(name)) }

func namesUnknownFormat(name string) bool {
	return slices.Contains([]string{".age", ".gpg", ".pgp", ".enc", ".encrypted", ".aes", ".xz", ".bz2", ".lz4", ".7z"}, path.Ext(name))
}

// suggestsSnapshot judges a file by its name and size alone.
func suggestsSnapshot(file snapstore.Entry) bool {
	if file.Size >= minDatabase {
		return true
	}
	nameFits := namesSnapshot(file.Name) || namesUnknownFormat(file.Name)
	return file.Size >= headSize && nameFits
}

// mayContainSnapshot judges a file that does not begin like a database. head and content are unpacked.
// In doubt the file counts, because a restore would otherwise take older data or start empty.
func mayContainSnapshot(file snapstore.Entry, head []byte, content io.ReaderAt) bool {
	begins := func(prefix string) bool { return bytes.HasPrefix(head, []byte(prefix)) }
	encrypted := []string{"-----BEGIN PGP MESSAGE", "Salted__", "U2FsdGVkX1"}
	const tarMagicAt = 257
	switch {
	case file.Size < headSize:
		// No snapshot is that small.
		return false
	case namesUnknownFormat(file.Name), slices.ContainsFunc(encrypted, begins), packingOf(head) != unpacked:
		// The encryption or compression is not supported, so the content is unknown.
		return true
	case len(head) == headSize && bytes.HasPrefix(head[tarMagicAt:], []byte("ustar")):
		return tarMayContainSnapshot(content)
	}
	// Text, a program and any other known format are not snapshots.
	return http.DetectContentType(head) == "application/octet-stream" && !begins("\x7fELF") && suggestsSnapshot(file)
}

// tarMayContainSnapshot tells an archive with a database from one with certificates or manifests, which
// OpenShift and many scripts write just after the snapshot.
func tarMayContainSnapshot(content io.ReaderAt) bool {
	archive := tar.NewReader(io.NewSectionReader(content, 0, math.MaxInt64))
	head := make([]byte, headSize)
	for {
		entry, err := archive.Next()
		if err != nil {
			return !errors.Is(err, io.EOF)
		}
		n, _ := io.ReadFull(archive, head)
		if seed.BeginsLikeSnapshot(head[:n]) || (path.Ext(stem(entry.Name)) == ".db" && entry.Size >= headSize) {
			return true
		}
	}
}
