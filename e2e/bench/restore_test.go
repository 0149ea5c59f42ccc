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
	"path/filepath"
	"strconv"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// restoreMB is how large the snapshot is, in megabytes; ETCDINIT_BENCH_MB says another size.
const restoreMB = 1250

// megabytes is how large the databases are.
func megabytes(b *testing.B) int {
	b.Helper()
	text := os.Getenv("ETCDINIT_BENCH_MB")
	if text == "" {
		return restoreMB
	}
	size, err := strconv.Atoi(text)
	must(b, err)
	return size
}

// BenchmarkRestore measures a restore of one member from a large snapshot, with and without more
// revisions, compared with etcdutl of two minors and with cp and sync, alternately.
func BenchmarkRestore(b *testing.B) {
	l := lab.New(b)
	l.Require("etcd-3.6/etcdutl", "etcd-3.7/etcdutl")
	results.begin(b)
	h := l.Host("m1")
	size := megabytes(b)
	source := "static:?peer=m1=http://" + h.Addr4().String() + ":2380"
	h.MustRun(etcdinit, "init", "--data-dir", l.Home+"/data", "--listen-peer-urls", "http://0.0.0.0:2380", "--discovery", source)
	largeSnapshot(b, h.Path("data/member/snap/db"), h.Path("snapshot.db"), size, "3.6")
	h.Wipe("data")
	ways := []struct {
		name, bump string
		flags      []string // of etcdutl
		goal       float64
	}{
		{"restore", "0", nil, 0.6},
		{"restore with 10⁹ more revisions", "1000000000", []string{"--bump-revision", "1000000000", "--mark-compacted"}, 0.55},
	}
	ours := func(version, bump string) []string {
		return []string{
			"init", "--data-dir", l.Home + "/restored", "--listen-peer-urls", "http://0.0.0.0:2380", "--discovery", source,
			"--etcd-version", version + ".0", "--restore-snapshot", l.Home + "/snapshot.db", "--restore-bump-revision", bump,
		}
	}
	took := map[string]samples{}
	timed := func(name, program string, args ...string) {
		h.Wipe("restored")
		took[name] = append(took[name], h.WantStatus(0, program, args...).Took)
	}
	versions := []string{"3.6", "3.7"}
	for range max(5, runs(b)/2) {
		took["floor: SHA-256 alone"] = append(took["floor: SHA-256 alone"], hashAlone(size))
		timed("cp and sync", "/bin/sh", "-c", "mkdir restored && cp snapshot.db restored/db && sync restored/db")
		for _, version := range versions {
			for _, w := range ways {
				timed(w.name+", etcdinit for etcd "+version, etcdinit, ours(version, w.bump)...)
				timed(w.name+", etcdutl "+version, l.Tool("etcd-"+version+"/etcdutl"), append([]string{"snapshot", "restore", "snapshot.db", "--data-dir", "restored"}, w.flags...)...)
			}
		}
	}
	for name, s := range took {
		results.keep(fmt.Sprintf("%d MB: %s", size, name), s)
	}
	against := func(name, one, other string, goal float64) {
		r := ratio(took[one], took[other])
		results.add(fmt.Sprintf("%d MB: %s", size, name), fmt.Sprintf("≤ %g ×", goal), fmt.Sprintf("%.2f × (%v against %v)", r, took[one], took[other]), r <= goal)
	}
	for _, version := range versions {
		for _, w := range ways {
			against(w.name+", against etcdutl "+version, w.name+", etcdinit for etcd "+version, w.name+", etcdutl "+version, w.goal)
		}
	}
	restore, cp, hash := took["restore, etcdinit for etcd 3.7"], took["cp and sync"], took["floor: SHA-256 alone"]
	results.add(fmt.Sprintf("%d MB: restore, against cp and sync", size), "≤ 1.1 ×",
		fmt.Sprintf("%.2f × (%v against %v); the snapshot's SHA-256 alone, which only one core can compute, takes %.2f × (%v)", ratio(restore, cp), restore, cp, ratio(hash, cp), hash), ratio(restore, cp) <= 1.1)
	for _, w := range ways {
		h.Wipe("restored")
		p := h.Start(etcdinit, ours("3.7", w.bump)...)
		most := mostPrivate(p)
		if p.Status() != 0 {
			b.Fatal(p.Log())
		}
		results.add(fmt.Sprintf("%d MB: %s, most anonymous memory", size, w.name), "≤ 32 MiB", mebibytes(most), most <= 32<<20)
	}
}

// hashAlone is how long the SHA-256 of that many megabytes takes, if they need not be read.
func hashAlone(megabytes int) time.Duration {
	sum, part, began := sha256.New(), make([]byte, 1e5), time.Now()
	for range 10 * megabytes {
		sum.Write(part)
	}
	return time.Since(began)
}

func mebibytes(n int64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }

// largeSnapshot fills a seed's database with keys of 10 KB, and writes it as a snapshot of a minor.
func largeSnapshot(b *testing.B, from, to string, megabytes int, version string) {
	b.Helper()
	db, err := bolt.Open(from, 0o600, &bolt.Options{NoSync: true, NoFreelistSync: true, FreelistType: bolt.FreelistMapType})
	must(b, err)
	value := make([]byte, 10<<10)
	_, err = rand.Read(value)
	must(b, err)
	var size int64 // of the pages in use: bbolt fills them only in part, and makes its file longer
	for tx := 0; size < int64(megabytes)*1e6; tx++ {
		must(b, db.Update(func(t *bolt.Tx) error {
			for i := range 1000 {
				var key [17]byte
				revision := int64(tx*1000 + i + 2)
				binary.BigEndian.PutUint64(key[:], uint64(revision))
				key[8] = '_'
				text, perr := proto.Marshal(&mvccpb.KeyValue{Key: fmt.Append(nil, "key", revision), Value: value, CreateRevision: revision, ModRevision: revision, Version: 1})
				if perr == nil {
					perr = t.Bucket([]byte("key")).Put(key[:], text)
				}
				if perr != nil {
					return perr
				}
			}
			return nil
		}))
		must(b, db.View(func(t *bolt.Tx) error { size = t.Size(); return nil }))
	}
	if version != "3.5" {
		must(b, db.Update(func(t *bolt.Tx) error {
			return t.Bucket([]byte("meta")).Put([]byte("storageVersion"), []byte(version+".0"))
		}))
	}
	must(b, db.Close())
	in, err := os.Open(filepath.Clean(from))
	must(b, err)
	out, err := os.Create(filepath.Clean(to))
	must(b, err)
	sum := sha256.New()
	_, err = io.Copy(io.MultiWriter(out, sum), in)
	must(b, err)
	_, err = out.Write(sum.Sum(nil))
	must(b, errors.Join(err, out.Sync(), out.Close(), in.Close()))
}
