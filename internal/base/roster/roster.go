// Package roster derives a cluster ID from the IDs of the disks with which the cluster is bootstrapped.
//
// Every empty data directory gets a random disk ID, and a roster lists the disk ID of each member.
// A member that loses its data gets a new disk ID and therefore another cluster ID, so etcd never
// mistakes it for the old member.
package roster

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
)

// DiskID is 128 random bits as 32 lower-case hexadecimal digits. It is written
// durably to an empty directory before any other member learns of it, so a disk
// that lost its data has another one.
type DiskID string

// NewDiskID makes a disk ID.
func NewDiskID() DiskID {
	var bits [16]byte
	_, _ = rand.Read(bits[:]) // it never fails
	return DiskID(hex.EncodeToString(bits[:]))
}

// Valid reports whether d has the form of a disk ID.
func (d DiskID) Valid() bool {
	return len(d) == 32 && strings.Trim(string(d), "0123456789abcdef") == ""
}

// Seat is one member of a roster with its disk.
type Seat struct {
	// Member is the member's ID in etcd's text form: lower hex without padding.
	Member string `json:"member"`
	Disk   DiskID `json:"disk"`
}

// Roster is the set of disks that start together, in ascending order of their members' IDs.
type Roster []Seat

// Sort returns the entries in the order of a Roster. Only tests call it.
func Sort(entries []Seat) Roster {
	r := Roster(slices.Clone(entries))
	slices.SortFunc(r, func(a, b Seat) int {
		return cmp.Or(cmp.Compare(len(a.Member), len(b.Member)), cmp.Compare(a.Member, b.Member))
	})
	return r
}

// Disk returns the disk of a member; "" if the roster has no such member.
func (r Roster) Disk(member string) DiskID {
	for _, s := range r {
		if s.Member == member {
			return s.Disk
		}
	}
	return ""
}

// Equal reports whether both rosters name the same disks.
func (r Roster) Equal(o Roster) bool { return slices.Equal(r, o) }

// Shared returns two members that have the same disk ID: a directory that two
// members use, or a copy of one.
func (r Roster) Shared() (a, b string, found bool) {
	for i := range r {
		for j := range i {
			if r[i].Disk == r[j].Disk {
				return r[j].Member, r[i].Member, true
			}
		}
	}
	return "", "", false
}

// ClusterID returns the cluster ID of a bootstrap. etcd keeps its cluster ID in the metadata of
// its log, never computes it again, and refuses every raft message with another one. So the ID
// names the disks: it is the first 8 bytes, big endian, of the SHA-256 of
//
//	etcdinit birth 1
//	plan 6e34…                                   digest of the plan
//	member 4036b1db24775ea0 disk 0f3a…           one line an entry, ascending by member ID
//
// Every line ends in a newline. If the ID would be 0, which etcd forbids, the
// sum is hashed once more.
func (r Roster) ClusterID(planDigest string) uint64 {
	h := sha256.New()
	fmt.Fprintf(h, "etcdinit birth 1\nplan %s\n", planDigest)
	for _, s := range r {
		fmt.Fprintf(h, "member %s disk %s\n", s.Member, s.Disk)
	}
	sum := [sha256.Size]byte(h.Sum(nil))
	id := binary.BigEndian.Uint64(sum[:8])
	for id == 0 {
		sum = sha256.Sum256(sum[:])
		id = binary.BigEndian.Uint64(sum[:8])
	}
	return id
}
