//go:build e2e

package bench

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
	"github.com/etcdinit/etcdinit/internal/storage/snapstore"
)

// BenchmarkManyFiles measures a save, snapshot status and a restore in a crowded location. The database is
// small, so the files take nearly all of the time. They are older snapshots, or the logs of another
// program, each of which must be opened. ns/op is the sum of the three commands.
func BenchmarkManyFiles(b *testing.B) {
	bin := build(b)
	for _, files := range []int{10_000, 100_000} {
		for _, kind := range []struct{ in, of string }{{"directory", "snapshots"}, {"directory", "logs"}, {"S3", "snapshots"}} {
			b.Run(fmt.Sprintf("files=%d/in=%s/of=%s", files, kind.in, kind.of), func(b *testing.B) {
				l, h, endpoints := serveDatabase(b, bin.current, 1)
				location := h.Path("out")
				h.MustRun("mkdir", location)
				h.MustRun(bin.current, "snapshot", "save", endpoints, location)
				names := olderNames(b, location, kind.of, files)
				if kind.in == "S3" {
					location = inS3
					fillBucket(b, h, l.SeaweedFS(l.Host("s3")), names)
				} else {
					fillDirectory(b, location, names)
				}
				bin.compare(b, func(etcdinit string) sample {
					defer h.Wipe("data")
					h.MustRun("sync")
					total := sample{}
					measure := func(command string, args ...string) {
						usage := runLimited(b, h, etcdinit, args...)
						total[timeUnit] += usage[timeUnit]
						total[command+"-ns"] = usage[timeUnit]
						total[command+"-memory-B"] = usage["memory-B"]
						total["limit-B"] = usage["limit-B"]
					}
					measure("save", "snapshot", "save", endpoints, location, "--require-restorable")
					measure("status", "snapshot", "status", location)
					measure("restore", initAlone(h, "--etcd-version", "3.7.0", "--restore-snapshot", location, "--replace-after=0s")...)
					return total
				})
			})
		}
	}
}

// filler is the content of the files that crowd a location. No command opens an older snapshot.
const filler = "an old file\n"

// olderNames returns the names of n snapshots or logs from before the only snapshot in dir.
func olderNames(b *testing.B, dir, of string, n int) []string {
	b.Helper()
	saved, err := os.ReadDir(dir)
	require.NoError(b, err)
	name, ours := snapstore.ParseName(saved[0].Name())
	require.True(b, ours)
	names := make([]string, n)
	for i := range names {
		name.Time = name.Time.Add(-5 * time.Minute)
		names[i] = name.String()
		if of == "logs" {
			names[i] = "access-" + name.Time.Format("2006-01-02-15-04") + ".log"
		}
	}
	return names
}

func fillDirectory(b *testing.B, dir string, names []string) {
	b.Helper()
	for _, name := range names {
		require.NoError(b, os.WriteFile(dir+"/"+name, []byte(filler), 0o600))
	}
}

// fillBucket uploads the files to inS3, a thousand with each run of curl.
func fillBucket(b *testing.B, h *lab.Host, s3 *lab.S3, names []string) {
	b.Helper()
	for some := range slices.Chunk(names, 1000) {
		keys := "etcd/{" + strings.Join(some, ",") + "}"
		h.MustRun("curl", s3.Curl(keys, "--parallel", "--parallel-max", "8", "--fail-early", "--request", http.MethodPut, "--data-binary", filler,
			"--header", "Content-Type: application/octet-stream")...)
	}
}
