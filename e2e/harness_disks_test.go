//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

func (c *cluster) wantUntouched(h *lab.Host) {
	c.t.Helper()
	if seeded(h) {
		c.t.Errorf("%s was written to: %s", h.Name, h.Tree("data"))
	}
}

func (c *cluster) wantDisk(h *lab.Host, s state) {
	c.t.Helper()
	if s == waiting || s == prepared {
		c.wantUntouched(h)
		if _, err := h.Stat("data/.etcdinit-disk"); (err == nil) != (s == prepared) {
			c.t.Fatalf("the disk of %s is not that of a %s agent: disk ID: %v", h.Name, s, err)
		}
		return
	}
	if !seeded(h) || pending(h) != (s == committed) {
		c.t.Fatalf("the disk of %s is not that of a %s agent: seeded %t, pending %t", h.Name, s, seeded(h), pending(h))
	}
}

// diskOf is the ID of the disk that a host's seed was made on.
func (c *cluster) diskOf(h *lab.Host) string {
	c.t.Helper()
	var record struct {
		DiskID string `json:"diskID"`
	}
	h.ReadJSON("data/member/etcdinit-seed.json", &record)
	if record.DiskID == "" {
		c.t.Fatalf("no disk ID in the record of %s", h.Name)
	}
	return record.DiskID
}

// preparedDisk is the ID of a disk that is prepared.
func (c *cluster) preparedDisk(h *lab.Host) string {
	c.t.Helper()
	dirs, err := filepath.Glob(h.Path("data/.etcdinit-disk/*"))
	if err != nil || len(dirs) != 1 {
		return fmt.Sprintf("%d disk IDs in the directory of %s", len(dirs), h.Name)
	}
	return filepath.Base(dirs[0])
}

// rosterDisk is the disk of a member in the roster that a host's seed is committed to.
func (c *cluster) rosterDisk(h *lab.Host, member string) string {
	c.t.Helper()
	var record struct {
		Roster []struct {
			Member string `json:"member"`
			Disk   string `json:"disk"`
		} `json:"roster"`
	}
	h.ReadJSON("data/member/etcdinit-seed.json", &record)
	for _, s := range record.Roster {
		if s.Member == member {
			return s.Disk
		}
	}
	c.t.Fatalf("no roster entry of %s in %+v", member, record.Roster)
	return ""
}

// seededMemberID is the member ID that a host's seed was made for.
func (c *cluster) seededMemberID(h *lab.Host) string {
	c.t.Helper()
	var record struct {
		MemberID string `json:"memberID"`
	}
	h.ReadJSON("data/member/etcdinit-seed.json", &record)
	return record.MemberID
}

// moveDir moves a directory from one host to another.
func (c *cluster) moveDir(from *lab.Host, name string, to *lab.Host, as string) {
	c.t.Helper()
	require.NoError(c.t, os.Rename(from.Path(name), to.Path(as)))
}

// swapDirs exchanges a directory of two hosts.
func (c *cluster) swapDirs(a, b *lab.Host, name string) {
	c.t.Helper()
	c.moveDir(a, name, a, "swapped")
	c.moveDir(b, name, a, name)
	c.moveDir(a, "swapped", b, name)
}

// shareDataDir makes one directory the data-dir of two hosts.
func (c *cluster) shareDataDir(a, b *lab.Host) {
	c.t.Helper()
	a.Write("data/lost+found/.keep", "")
	b.Write("data/.keep", "")
	b.MustRun(c.Tool("mount"), "--bind", a.Path("data"), c.Home+"/data")
}
