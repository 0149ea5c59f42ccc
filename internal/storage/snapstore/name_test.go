package snapstore

import (
	"math"
	"strings"
	"testing"
	"time"
)

// TestNames pins the stored format. Add cases, and never change one.
func TestNames(t *testing.T) {
	taken := time.Date(2026, 3, 14, 2, 0, 5, 7e6, time.UTC)
	for file, want := range map[string]Name{
		"etcd-20260314T020005.007Z-e2ea3732fb78ebca-r4711.db":     {taken, 0xe2ea3732fb78ebca, 4711, Uncompressed, false},
		"etcd-20260314T020005.007Z-abc-r1.db.gz":                  {taken, 0xabc, 1, Gzip, false},
		"etcd-20260314T020005.007Z-1-r9223372036854775807.db.zst": {taken, 1, math.MaxInt64, Zstd, false},
		"etcd-20260314T020005.007Z-abc-r1.db.age":                 {taken, 0xabc, 1, Uncompressed, true},
		"etcd-20260314T020005.007Z-abc-r1.db.zst.age":             {taken, 0xabc, 1, Zstd, true},
	} {
		if got, ok := ParseName(file); !ok || got != want {
			t.Errorf("ParseName(%s) = %+v, %v", file, got, ok)
		}
		want.Time = want.Time.In(time.FixedZone("east", 9*3600))
		if got := want.String(); got != file {
			t.Errorf("the name is %s, want %s", got, file)
		}
	}
}

func TestOtherNamesAreNotOurs(t *testing.T) {
	const ours = "etcd-20260314T020005.007Z-abc-r12.db"
	files := []string{"", "db-2026-03-14_02-00", "etcd-snapshot-node-1773453605", "old/" + ours, "." + ours, ours + ".part", ours + "\n"}
	for old, others := range map[string][]string{
		"etcd-": {"", "keep-etcd-", "ETCD-"}, ".007": {"", ",007", ".0070"}, "0314": {"1314"}, "abc": {"ABC", "0abc", "xyz", ""},
		"r12": {"12", "r012", "r+12", "r-12", "r99999999999999999999", "r12 (1)"},
		".db": {"", ".gz", ".db.zip", ".age", ".db.age.gz", ".db.age.age"},
	} {
		for _, other := range others {
			files = append(files, strings.Replace(ours, old, other, 1))
		}
	}
	for _, file := range files {
		if name, ok := ParseName(file); ok {
			t.Errorf("%q is read as %+v", file, name)
		}
	}
}

func FuzzParseName(f *testing.F) {
	f.Add("etcd-20260314T020005.007Z-abc-r12.db.zst", "etcd-20260314T020005.010Z-1-r2.db")
	f.Fuzz(func(t *testing.T, a, b string) {
		x, okA := ParseName(a)
		y, okB := ParseName(b)
		if okA && (x.String() != a || !isListed(a) || x.Revision < 0) {
			t.Errorf("%q is read as %+v", a, x)
		}
		if okA && okB && x.Time.Before(y.Time) && a >= b {
			t.Errorf("%s does not sort before %s", a, b)
		}
	})
}
