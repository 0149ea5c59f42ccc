package etcdclient

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/types"
)

// peersLimit limits how much of a member's metrics is read, in bytes.
const peersLimit = 16 << 20

// Contact is the traffic between a member and another one on the peer port.
type Contact struct {
	// Connected reports that the other member answered the last request (etcd_network_active_peers).
	// It is false if the other member's name resolves to a wrong host, although that member may
	// still connect from its side.
	Connected bool
	// Received is the number of bytes from the other member since this one started
	// (etcd_network_peer_received_bytes_total).
	Received uint64
}

// Peers reads from the metrics which other members the one at endpoint has been in contact
// with since it started. A member that is missing has not run since then. It needs no quorum
// and no user.
func (c *Client) Peers(ctx context.Context, endpoint string) (peers map[types.ID]Contact, err error) {
	err = c.metrics(ctx, endpoint, func(r io.Reader) (err error) {
		peers, err = activePeers(r)
		return err
	})
	return peers, err
}

// Applied reads from the metrics how far the member at endpoint has applied its log:
// etcd_server_proposals_applied_total. It needs no user, while Status does if authentication
// is on.
func (c *Client) Applied(ctx context.Context, endpoint string) (index uint64, err error) {
	err = c.metrics(ctx, endpoint, func(r io.Reader) error {
		for lines := bufio.NewScanner(r); lines.Scan(); {
			if text, ok := strings.CutPrefix(lines.Text(), "etcd_server_proposals_applied_total "); ok {
				value, err := strconv.ParseFloat(text, 64) // exact up to 2^53
				index = uint64(value)
				return err
			}
		}
		return errors.New("these are not the metrics of an etcd")
	})
	return index, err
}

// activePeers reads the lines of two metrics in Prometheus' text format:
//
//	etcd_network_active_peers{Local="8e9e05c52164694d",Remote="91bc3c398fb3c146"} 1
//	etcd_network_peer_received_bytes_total{From="91bc3c398fb3c146"} 1.0386e+07
func activePeers(r io.Reader) (map[types.ID]Contact, error) {
	const active, received = "etcd_network_active_peers{", "etcd_network_peer_received_bytes_total{"
	line := regexp.MustCompile(`^[a-z_]+\{(?:Local="[0-9a-f]+",Remote|From)="([0-9a-f]+)"\} ([0-9.e+]+)$`)
	peers := make(map[types.ID]Contact)
	etcd := false
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		etcd = etcd || strings.HasPrefix(lines.Text(), "etcd_server_has_leader ")
		isActive := strings.HasPrefix(lines.Text(), active)
		if !isActive && !strings.HasPrefix(lines.Text(), received) {
			continue
		}
		m := line.FindStringSubmatch(lines.Text())
		if m == nil {
			return nil, fmt.Errorf("not in etcd's form: %q", lines.Text())
		}
		id, err := types.IDFromString(m[1])
		value, verr := strconv.ParseFloat(m[2], 64)
		if err = errors.Join(err, verr); err != nil {
			return nil, err
		}
		if id == 0 { // from an unknown member
			continue
		}
		contact := peers[id]
		if isActive {
			contact.Connected = value > 0
		} else {
			contact.Received = uint64(value)
		}
		peers[id] = contact
	}
	if err := lines.Err(); err != nil {
		return nil, err
	}
	if !etcd {
		return nil, errors.New("these are not the metrics of an etcd")
	}
	return peers, nil
}
