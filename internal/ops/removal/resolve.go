package removal

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/suggest"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// minIDLength is the length from which hexadecimal digits that name no member are taken for a
// member ID. An ID has 16 digits, less its leading zeros.
const minIDLength = 12

// resolve finds the member for each argument. The first row that matches counts:
//
//	the ID of a member                                   that member
//	a name, but discovery lists none of the members      refused: this may be another cluster
//	the name of several members                          refused
//	a member's name, in the cluster or in discovery      that member
//	the name of a discovered peer                        not a member
//	a member's host, or its name or ID misspelled        refused
//	anything else                                        not a member
//
// A node that joins again keeps its name but gets a new ID. Only a command with the ID can therefore
// be repeated later, and the commands that etcdinit prints use IDs.
func resolve(args []string, list etcdclient.List, peers []discovery.Peer) ([]Target, *exit.Error) {
	var targets []Target
	for _, arg := range args {
		t, err := resolveOne(arg, list, peers)
		if err != nil {
			err.Details = append(err.Details, memberDetails(list, peers)...)
			return nil, err
		}
		if !slices.Contains(targets, t) {
			targets = append(targets, t)
		}
	}
	return targets, nil
}

func resolveOne(arg string, list etcdclient.List, peers []discovery.Peer) (Target, *exit.Error) {
	listed := func(m etcdclient.Member) Target { return targetOf(m, peers) }
	id, err := types.IDFromString(arg)
	if m, ok := list.ByID(id); ok && err == nil {
		return listed(m), nil
	}
	isID := err == nil && len(arg) >= minIDLength
	if !isID && undiscovered(list, peers) {
		return Target{}, wrongCluster(list)
	}
	named := matching(list, func(m etcdclient.Member) bool { return m.Name == arg || discoveredName(m, peers) == arg })
	switch {
	case len(named) > 1:
		return Target{}, &exit.Error{
			Status: exit.Config, Reason: exit.ReasonAmbiguousMember, Msg: fmt.Sprintf("%d members are named %s", len(named), arg),
			Hints: []string{"give the member's ID instead of its name"},
		}
	case len(named) == 1:
		return listed(named[0]), nil
	case slices.ContainsFunc(peers, func(p discovery.Peer) bool { return p.Name == arg }):
		return Target{Name: arg, Outcome: Absent}, nil
	}
	if similar := matching(list, func(m etcdclient.Member) bool { return resembles(arg, m, nameOf(m, peers)) }); len(similar) > 0 {
		return Target{}, &exit.Error{
			Status: exit.Config, Reason: exit.ReasonNoSuchMember, Msg: "no member has the name or ID " + arg,
			Hints: []string{"did you mean " + listed(similar[0]).String() + "?"},
		}
	}
	if isID {
		return Target{ID: id.String(), Outcome: Absent}, nil
	}
	return Target{Name: arg, Outcome: Absent}, nil
}

func targetOf(m etcdclient.Member, peers []discovery.Peer) Target {
	return Target{Name: nameOf(m, peers), ID: m.ID.String(), Outcome: NotRemoved, id: m.ID}
}

// undiscovered reports whether discovery has peers, and none of them is a member.
func undiscovered(list etcdclient.List, peers []discovery.Peer) bool {
	return len(peers) > 0 && !slices.ContainsFunc(list.Members, func(m etcdclient.Member) bool { return discoveredName(m, peers) != "" })
}

func wrongCluster(list etcdclient.List) *exit.Error {
	return &exit.Error{
		Status: exit.Unusable, Reason: exit.ReasonWrongCluster, Msg: "discovery lists none of the members of cluster " + list.ClusterID.String(),
		Hints: []string{"check --endpoints and ETCDCTL_ENDPOINTS", "if this is the right cluster, give the member's ID instead of its name"},
	}
}

func matching(list etcdclient.List, match func(etcdclient.Member) bool) []etcdclient.Member {
	return slices.DeleteFunc(slices.Clone(list.Members), func(m etcdclient.Member) bool { return !match(m) })
}

// nameOf is a member's own name, or else the name that discovery has for it, or "".
func nameOf(m etcdclient.Member, peers []discovery.Peer) string {
	return cmp.Or(m.Name, discoveredName(m, peers))
}

func discoveredName(m etcdclient.Member, peers []discovery.Peer) string {
	if i := slices.IndexFunc(peers, func(p discovery.Peer) bool { return hosturl.Same(p.PeerURLs, m.PeerURLs) }); i >= 0 {
		return peers[i].Name
	}
	return ""
}

// resembles reports whether arg is evidently meant for this member. Edit distance alone cannot tell
// for a name, because the removed etcd-3 is one edit away from etcd-2.
func resembles(arg string, m etcdclient.Member, name string) bool {
	id := m.ID.String()
	if len(arg) >= minIDLength/2 && (strings.HasPrefix(id, arg) || suggest.Closest(arg, []string{id}) != "") {
		return true
	}
	for _, u := range m.PeerURLs {
		host := hosturl.Host(u)
		isShortName := !hosturl.IsIP(host) && strings.HasPrefix(host, arg+".")
		if arg == u || arg == host || isShortName {
			return true
		}
	}
	return name != "" && spelling(arg) == spelling(name)
}

// spelling is a name without its case, its punctuation and the order of its letters. Digits keep
// their order.
func spelling(name string) string {
	var letters, digits []rune
	for _, r := range strings.ToLower(name) {
		if unicode.IsLetter(r) {
			letters = append(letters, r)
		} else if unicode.IsDigit(r) {
			digits = append(digits, r)
		}
	}
	slices.Sort(letters)
	return string(letters) + string(digits)
}

func memberDetails(list etcdclient.List, peers []discovery.Peer) []string {
	var details []string
	for _, m := range list.Members {
		name := cmp.Or(nameOf(m, peers), "(never started)")
		details = append(details, exit.Detail(name, m.ID.String()+" "+strings.Join(m.PeerURLs, ",")))
	}
	slices.Sort(details)
	return details
}

// warnings are about the names that nothing confirms, which may be typos.
func warnings(targets []Target, list etcdclient.List, peers []discovery.Peer) []exit.Message {
	var all []exit.Message
	for _, t := range targets {
		if t.ID == "" && !slices.ContainsFunc(peers, func(p discovery.Peer) bool { return p.Name == t.Name }) {
			all = append(all, exit.Message{
				Msg: "no member is named " + t.Name, Details: memberDetails(list, peers),
				Hints: []string{"unless it was removed earlier, check the name or give the member's ID"},
			})
		}
	}
	return all
}
