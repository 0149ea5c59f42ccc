package etcdclient

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/etcdinit/etcdinit/internal/base/dial"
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
	ctx, cancel := dial.WithTimeout(ctx, DialTime)
	defer cancel()
	found, err := a.metricsAt(ctx, endpoint)
	if err != nil {
		return false, err
	}
	leader, ok := found.value("etcd_server_has_leader")
	if !ok {
		return false, metricsError(endpoint, errNotEtcdMetrics)
	}
	return leader == 1, nil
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
	ctx, cancel := context.WithTimeout(ctx, DialTime+dial.MaxDistanceTime) // gRPC's own dial extends no limit
	defer cancel()
	list, err := c.LocalList(ctx)
	if !NeedsUser(err) {
		return list, err
	}
	found, err := c.metrics(ctx, endpoint)
	if err != nil {
		return list, err
	}
	list.Members, err = knownPeers(found)
	return list, metricsError(endpoint, err)
}

// knownPeers reads the members from a member's metrics:
//
//	etcd_network_known_peers{Local="8e9e05c52164694d",Remote="91bc3c398fb3c146"} 1
//	etcd_network_peer_round_trip_time_seconds_count{To="91bc3c398fb3c146"} 12
//	etcd_server_id{server_id="8e9e05c52164694d"} 1
//
// The first is exact, but needs etcd 3.6. The second has every other member, reachable or not, from
// five seconds after the start. It also has those that were removed since, so the list may be too long.
func knownPeers(s samples) ([]Member, error) {
	known, knownErr := membersIn(s, "etcd_network_known_peers", "Remote")
	probed, probedErr := membersIn(s, "etcd_network_peer_round_trip_time_seconds", "To")
	self, selfErr := membersIn(s, "etcd_server_id", "server_id")
	if err := cmp.Or(knownErr, probedErr, selfErr); err != nil {
		return nil, err
	}
	switch {
	case len(known) > 0:
		return known, nil
	case len(probed) > 0 && len(self) > 0:
		return slices.Concat(probed, self), nil
	}
	return nil, errors.New("they list no members")
}

// membersIn returns the members for which a metric is above zero.
func membersIn(s samples, name, label string) ([]Member, error) {
	values, err := s.byMember(name, label)
	var members []Member
	for _, id := range slices.Sorted(maps.Keys(values)) {
		if values[id] > 0 {
			members = append(members, Member{ID: id})
		}
	}
	return members, err
}
