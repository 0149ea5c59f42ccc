//go:build e2e

package e2e

import (
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// savedSnapshot is the JSON of snapshot save, and of an entry of snapshot list.
type savedSnapshot struct {
	Action    string    `json:"action"`
	Name      string    `json:"name"`
	Path      string    `json:"path"`
	Time      time.Time `json:"time"`
	Size      int64     `json:"size"`
	ClusterID string    `json:"clusterID"`
	Revision  int64     `json:"revision"`
	Member    string    `json:"member"`
	Deleted   []string  `json:"deleted"`
}

func (c *cluster) saveArgs(location string, more ...string) []string {
	return append([]string{"snapshot", "save", location, "--config-file", "etcd.yaml", "--size", strconv.Itoa(len(c.hosts))}, more...)
}

// save runs snapshot save on a host. It must succeed.
func (c *cluster) save(h *lab.Host, location string, more ...string) (s savedSnapshot) {
	c.t.Helper()
	require.NoError(c.t, json.Unmarshal([]byte(h.MustRun(etcdinit, c.saveArgs(location, append(more, "-o", "json")...)...)), &s))
	return s
}

// listSaved returns the names that snapshot list prints, the oldest first. There must be no other file.
func (c *cluster) listSaved(h *lab.Host, location string) (names []string) {
	c.t.Helper()
	var list struct{ Snapshots, OtherFiles []savedSnapshot }
	err := json.Unmarshal([]byte(h.MustRun(etcdinit, "snapshot", "list", location, "-o", "json")), &list)
	if err != nil || len(list.OtherFiles) > 0 {
		c.t.Fatalf("snapshot list = %+v, %v; want no other files", list, err)
	}
	for _, s := range list.Snapshots {
		names = append(names, s.Name)
	}
	return names
}

func (c *cluster) wantSaved(h *lab.Host, location string, want ...string) {
	c.t.Helper()
	if got := c.listSaved(h, location); !slices.Equal(got, want) {
		c.t.Errorf("%s has %q, want %q", location, got, want)
	}
}
