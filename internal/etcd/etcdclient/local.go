package etcdclient

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"regexp"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/types"
)

// WithoutLogin returns the access without its password, which etcd cannot check without a quorum.
func (a Access) WithoutLogin() Access {
	a.User = ""
	a.Password = ""
	return a
}

// HasLeader reads from the metrics whether the member at endpoint knows a leader. It needs no quorum
// and no user.
func (a Access) HasLeader(ctx context.Context, endpoint string) (has bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, DialTime)
	defer cancel()
	page, err := a.metricsPage(ctx, endpoint)
	if err != nil {
		return false, err
	}
	match := regexp.MustCompile(`(?m)^etcd_server_has_leader ([01])$`).FindSubmatch(page)
	if match == nil {
		return false, &Error{Other, "read the metrics of " + endpoint, errors.New("these are not the metrics of an etcd")}
	}
	return string(match[1]) == "1", nil
}

// LocalMembers returns the members that one endpoint knows. It needs no quorum, also with
// authentication on, because it does not log in. The list may be old.
//
// Recent releases of etcd list their members only for a user. The list then comes from the
// metrics, and contains nothing but the member IDs.
func (a Access) LocalMembers(ctx context.Context, endpoint string) (List, error) {
	c, err := Open([]string{endpoint}, a.WithoutLogin())
	if err != nil {
		return List{}, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, DialTime)
	defer cancel()
	list, err := c.LocalList(ctx)
	if NeedsUser(err) {
		err = c.metrics(ctx, endpoint, func(r io.Reader) (err error) {
			list.Members, err = knownPeers(r)
			return err
		})
	}
	return list, err
}

// knownPeers reads the members from a member's metrics:
//
//	etcd_network_known_peers{Local="8e9e05c52164694d",Remote="91bc3c398fb3c146"} 1
//	etcd_network_peer_round_trip_time_seconds_count{To="91bc3c398fb3c146"} 12
//	etcd_server_id{server_id="8e9e05c52164694d"} 1
//
// The first is exact, but needs etcd 3.6. The second has every other member, reachable or not, from
// five seconds after the start. It also has those that were removed since, so the list may be too long.
func knownPeers(r io.Reader) ([]Member, error) {
	line := regexp.MustCompile(`^etcd_(?:network_known_peers\{Local="[1-9a-f][0-9a-f]*",(Remote)|` +
		`network_peer_round_trip_time_seconds_count\{(To)|server_id\{(server_id))="([0-9a-f]{1,16})"\} [1-9]`)
	byLabel := make(map[string][]Member)
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		if match := line.FindStringSubmatch(lines.Text()); match != nil {
			id, err := types.IDFromString(match[4])
			if err != nil {
				return nil, err
			}
			label := cmp.Or(match[1:4]...)
			byLabel[label] = append(byLabel[label], Member{ID: id})
		}
	}
	switch {
	case lines.Err() != nil:
		return nil, lines.Err()
	case len(byLabel["Remote"]) > 0:
		return byLabel["Remote"], nil
	case len(byLabel["To"]) > 0 && len(byLabel["server_id"]) > 0:
		return slices.Concat(byLabel["To"], byLabel["server_id"]), nil
	}
	return nil, errors.New("they list no members")
}
