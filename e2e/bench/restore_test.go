//go:build e2e

package bench

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// defaultMegabytes is the size of a large database, unless ETCDINIT_BENCH_MB is set.
const defaultMegabytes = 1250

// BenchmarkRestore measures the restore of one member from a large snapshot, against etcdutl and
// against a reference copy of the file, with its hash and a sync in one thread.
func BenchmarkRestore(b *testing.B) {
	bin := build(b)
	megabytes := setting(b, "ETCDINIT_BENCH_MB", defaultMegabytes)
	for _, bump := range []string{"0", "1000000000"} {
		b.Run(fmt.Sprintf("MB=%d/bump=%s", megabytes, bump), func(b *testing.B) {
			l := lab.New(b)
			etcdutl, h := l.Tool("etcd-3.7/etcdutl"), l.Host("m1")
			snapshot := writeSnapshot(b, bin.current, h, megabytes)
			measure := func(program string, args ...string) sample {
				defer h.Wipe("data")
				return inTurn(b, h, append([]string{program}, args...))
			}
			bin.compare(b, func(etcdinit string) sample {
				return measure(etcdinit, initAlone(h, "--etcd-version", "3.7.0", "--restore-snapshot", snapshot, "--restore-bump-revision", bump)...)
			}, variant{"etcdutl", func() sample {
				args := []string{"snapshot", "restore", snapshot, "--data-dir", "data"}
				if bump != "0" {
					args = append(args, "--bump-revision", bump, "--mark-compacted")
				}
				return measure(etcdutl, args...)
			}}, variant{"copy", func() sample {
				defer h.Wipe("copy.db")
				h.MustRun("sync")
				began := time.Now()
				copyHashAndSync(b, snapshot, h.Path("copy.db"))
				return took(time.Since(began))
			}})
		})
	}
}

func copyHashAndSync(b *testing.B, from, to string) {
	b.Helper()
	in, err := os.Open(from)
	must(b, err)
	out, err := os.Create(to)
	must(b, err)
	_, err = io.CopyBuffer(struct{ io.Writer }{out}, io.TeeReader(in, sha256.New()), make([]byte, 1<<20)) // a file would ignore the buffer
	must(b, errors.Join(err, out.Sync(), out.Close(), in.Close()))
}

// initAlone returns the arguments of etcdinit for a cluster of one member.
func initAlone(h *lab.Host, flags ...string) []string {
	return append([]string{
		"init", "--data-dir", h.Path("data"), "--listen-peer-urls", "http://0.0.0.0:2380",
		"--discovery", "static:?peer=m1=http://" + h.Addr4().String() + ":2380",
	}, flags...)
}

// writeSnapshot writes a snapshot of etcd 3.7 with values of 10 KiB, and returns a path to it that
// is valid on all hosts. It fills the database of a seed, which is much faster than writing to etcd.
func writeSnapshot(b *testing.B, etcdinit string, h *lab.Host, megabytes int) string {
	b.Helper()
	h.MustRun(etcdinit, initAlone(h)...)
	path := h.Path("snapshot.db")
	must(b, os.Rename(h.Path("data/member/snap/db"), path))
	h.Wipe("data")

	db, err := bolt.Open(path, 0o600, &bolt.Options{NoSync: true, NoFreelistSync: true, FreelistType: bolt.FreelistMapType})
	must(b, err)
	must(b, db.Update(func(tx *bolt.Tx) error {
		return tx.Bucket([]byte("meta")).Put([]byte("storageVersion"), []byte("3.7.0"))
	}))
	value := make([]byte, 10<<10)
	_, err = rand.Read(value)
	must(b, err)
	const batch = 1000
	for first, size := int64(2), int64(0); size < int64(megabytes)*1e6; first += batch {
		must(b, db.Update(func(tx *bolt.Tx) error { return putRevisions(tx.Bucket([]byte("key")), first, batch, value) }))
		must(b, db.View(func(tx *bolt.Tx) error { size = tx.Size(); return nil }))
	}
	must(b, db.Close())

	// A snapshot is a database followed by its SHA-256.
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	must(b, err)
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	must(b, err)
	_, err = file.Write(sum.Sum(nil))
	must(b, errors.Join(err, file.Sync(), file.Close()))
	return path
}

// putRevisions stores count new keys in etcd's format, one in each revision from first on.
func putRevisions(bucket *bolt.Bucket, first, count int64, value []byte) error {
	for revision := first; revision < first+count; revision++ {
		key := make([]byte, 17) // main revision, '_', sub-revision
		binary.BigEndian.PutUint64(key, uint64(revision))
		key[8] = '_'
		data, err := proto.Marshal(&mvccpb.KeyValue{
			Key: fmt.Append(nil, "key", revision), Value: value, CreateRevision: revision, ModRevision: revision, Version: 1,
		})
		if err != nil {
			return err
		}
		if err := bucket.Put(key, data); err != nil {
			return err
		}
	}
	return nil
}

// peakMemory samples the anonymous memory of a process until it exits, and returns the maximum in
// bytes. Mapped files do not count, because the kernel can reclaim their pages.
func peakMemory(p *lab.Proc) float64 {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for peak := 0.0; ; {
		select {
		case <-p.Done():
			return peak
		case <-tick.C:
			peak = max(peak, 1024*procValue(p, "status", "RssAnon:"))
		}
	}
}

// procValue returns the number that follows label in a file of /proc/PID, or 0 if the process has exited.
func procValue(p *lab.Proc, file, label string) float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.PID(), file))
	fields := strings.Fields(string(text))
	i := slices.Index(fields, label)
	if err != nil || i < 0 {
		return 0
	}
	value, err := strconv.ParseFloat(fields[i+1], 64)
	if err != nil {
		return 0
	}
	return value
}
