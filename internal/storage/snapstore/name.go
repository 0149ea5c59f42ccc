package snapstore

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
)

const (
	namePrefix = "etcd-"
	timeLayout = "20060102T150405.000Z"
	// EncryptedSuffix ends the name of a snapshot that is encrypted with age.
	EncryptedSuffix = ".age"
)

// Compression is how a snapshot is compressed.
type Compression string

// The compressions that a name can have.
const (
	Uncompressed Compression = "none"
	Gzip         Compression = "gzip"
	Zstd         Compression = "zstd"
)

func (c Compression) extension() string {
	switch c {
	case Gzip:
		return ".db.gz"
	case Zstd:
		return ".db.zst"
	default: // not compressed
		return ".db"
	}
}

// Name is what the name of a saved snapshot contains, as in
// etcd-20260314T020000.123Z-e2ea3732fb78ebca-r4711.db.zst. Names are a stored format.
type Name struct {
	Time      time.Time // just before the stream began, to the millisecond
	ClusterID types.ID
	// Revision is the source's revision just before the stream began. The snapshot has at least
	// this revision.
	Revision    int64
	Compression Compression
	Encrypted   bool
}

// String returns the file name. The order of names is the order of their times.
func (n Name) String() string {
	name := fmt.Sprintf("%s%s-%s-r%d%s", namePrefix, n.Time.UTC().Format(timeLayout), n.ClusterID, n.Revision, n.Compression.extension())
	if n.Encrypted {
		name += EncryptedSuffix
	}
	return name
}

// ParseName reads a file name. It accepts only exactly what String returns, so a file that a
// person has renamed is not ours any more, and is never deleted.
func ParseName(file string) (Name, bool) {
	fields := strings.Split(strings.TrimPrefix(file, namePrefix), "-")
	if len(fields) != 3 {
		return Name{}, false
	}
	number, _, _ := strings.Cut(strings.TrimPrefix(fields[2], "r"), ".")
	taken, timeErr := time.Parse(timeLayout, fields[0])
	cluster, clusterErr := types.IDFromString(fields[1])
	revision, revisionErr := strconv.ParseInt(number, 10, 64)
	if timeErr != nil || clusterErr != nil || revisionErr != nil {
		return Name{}, false
	}
	encrypted := strings.HasSuffix(file, EncryptedSuffix)
	for _, c := range []Compression{Uncompressed, Gzip, Zstd} {
		if n := (Name{Time: taken, ClusterID: cluster, Revision: revision, Compression: c, Encrypted: encrypted}); n.String() == file {
			return n, true
		}
	}
	return Name{}, false
}

// Snapshot is a file that has one of our names.
type Snapshot struct {
	Name
	File Entry
}

// Snapshots returns the files that have our names, the oldest first. files must be in the order of List. It
// leaves out NAME.age beside NAME, which is a copy that a script has made.
func Snapshots(files []Entry) []Snapshot {
	// Counting first avoids the copies of a growing slice, which can have many megabytes.
	most := 0
	for _, file := range files {
		if strings.HasPrefix(file.Name, namePrefix) {
			most++
		}
	}
	list := make([]Snapshot, 0, most)
	for _, file := range files {
		name, ours := ParseName(file.Name)
		if !ours {
			continue
		}
		if name.Encrypted {
			if _, isCopy := Find(files, strings.TrimSuffix(file.Name, EncryptedSuffix)); isCopy {
				continue
			}
		}
		list = append(list, Snapshot{Name: name, File: file})
	}
	return list
}
