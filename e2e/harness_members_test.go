//go:build e2e

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/etcdinit/etcdinit/e2e/internal/lab"
)

// clusterIDOf is the cluster ID of a host's running etcd.
func (c *cluster) clusterIDOf(h *lab.Host) string {
	c.t.Helper()
	var status []struct {
		Status struct {
			Header struct {
				ClusterID uint64 `json:"cluster_id"`
			} `json:"header"`
		} `json:"Status"`
	}
	if err := json.Unmarshal([]byte(h.Etcdctl("endpoint", "status", "-w", "json")), &status); err != nil || len(status) != 1 {
		c.t.Fatalf("%s: endpoint status: %v, %d answers", h.Name, err, len(status))
	}
	return strconv.FormatUint(status[0].Status.Header.ClusterID, 16)
}

// idOf is the ID under which a host lists a member, in etcd's text form.
func (c *cluster) idOf(at, of *lab.Host) string {
	c.t.Helper()
	for _, m := range list(c.t, at) {
		if m.Name == of.Name {
			return strconv.FormatUint(m.ID, 16)
		}
	}
	c.t.Fatalf("%s is not listed", of.Name)
	return ""
}

// clusterVersion waits until the cluster has agreed on a version.
func (c *cluster) clusterVersion(want string) {
	c.t.Helper()
	c.Eventually("cluster version "+want, 30*time.Second, func() error {
		got, err := c.hosts[0].ClusterVersion()
		if err == nil && !strings.HasPrefix(got, want+".") {
			err = fmt.Errorf("it is %s", got)
		}
		return err
	})
}

// hasLeader waits until a host's etcd takes writes.
func (c *cluster) hasLeader(h *lab.Host) {
	c.t.Helper()
	c.Eventually("the cluster has a leader", 20*time.Second, func() error {
		if r := h.TryEtcdctl("put", "is there", "a leader"); r.Status != 0 {
			return errors.New(r.Stderr)
		}
		return nil
	})
}

// moveLeader makes a host's member the leader.
func (c *cluster) moveLeader(leader *lab.Host) {
	c.t.Helper()
	members := leader.Members()
	id := strconv.FormatUint(members[slices.Index(c.hosts, leader)].ID, 16)
	c.Eventually("the leadership of "+leader.Name, time.Minute, func() error {
		if slices.ContainsFunc(c.hosts, func(h *lab.Host) bool { return h.TryEtcdctl("move-leader", id).Status == 0 }) {
			return nil
		}
		return errors.New("no member hands it over")
	})
}

// remove removes a host's member. etcd refuses that for some seconds after a start.
func (c *cluster) remove(h *lab.Host) {
	c.t.Helper()
	id := c.idOf(c.hosts[0], h)
	c.Eventually(h.Name+" is removed", 30*time.Second, func() error {
		if r := c.hosts[0].TryEtcdctl("member", "remove", id); r.Status != 0 {
			return errors.New(output(r))
		}
		return nil
	})
}
