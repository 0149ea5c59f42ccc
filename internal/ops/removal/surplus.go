package removal

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// surplus returns the members that a cluster of n has no place for, the last one first. The first
// row that matches counts:
//
//	all members are pods of one StatefulSet    those with an ordinal of n or more; refused if no
//	                                           member or peer has the ordinal 0
//	there are at most n members                none
//	the n-th name is also the next one         refused
//	anything else                              all but the first n by name, with numbers in numeric order
//
// Kubernetes deletes pods by ordinal, whatever the number of members is. While etcd-1 is being
// replaced, etcd-3 is the third member, and a StatefulSet of three still deletes it.
func surplus(n int, list etcdclient.List, peers []discovery.Peer) ([]etcdclient.Member, *exit.Error) {
	members := slices.Clone(list.Members)
	if ordinals, ok := podOrdinals(list); ok {
		slices.SortFunc(members, func(x, y etcdclient.Member) int { return ordinals[y.PeerURLs[0]] - ordinals[x.PeerURLs[0]] })
		members = slices.DeleteFunc(members, func(m etcdclient.Member) bool { return ordinals[m.PeerURLs[0]] < n })
		if len(members) > 0 && !hasFirstPod(list, peers) { // the StatefulSet may begin at another ordinal
			return nil, ambiguous(n, list, peers)
		}
		return members, nil
	}
	if len(members) <= n {
		return nil, nil
	}
	order := func(x, y etcdclient.Member) int { return compareNames(nameOf(x, peers), nameOf(y, peers)) }
	slices.SortFunc(members, order)
	if order(members[n-1], members[n]) == 0 {
		return nil, ambiguous(n, list, peers)
	}
	slices.Reverse(members[n:])
	return members[n:], nil
}

func ambiguous(n int, list etcdclient.List, peers []discovery.Peer) *exit.Error {
	return &exit.Error{
		Status: exit.Config, Reason: exit.ReasonAmbiguousMember, Msg: fmt.Sprintf("the names do not tell which %d members come first", n),
		Details: memberDetails(list, peers), Hints: []string{"give the IDs of the members instead of --down-to"},
	}
}

// hasFirstPod reports whether a member or a discovered peer has the ordinal 0.
func hasFirstPod(list etcdclient.List, peers []discovery.Peer) bool {
	first := func(host string) bool {
		pod, _, _ := strings.Cut(host, ".")
		return strings.HasSuffix(pod, "-0")
	}
	return slices.ContainsFunc(list.Members, func(m etcdclient.Member) bool { return first(hosturl.Host(m.PeerURLs[0])) }) ||
		slices.ContainsFunc(peers, func(p discovery.Peer) bool { return first(p.Host) })
}

// podOrdinals returns the ordinals by first peer URL, if all hosts are SET-ORDINAL.SERVICE.NAMESPACE.svc.
func podOrdinals(list etcdclient.List) (map[string]int, bool) {
	pod := regexp.MustCompile(`^([^.]+)-(\d{1,9})(\.[^.]+\.[^.]+\.svc)(?:\.|$)`)
	ordinals := make(map[string]int)
	set := ""
	for _, m := range list.Members {
		if len(m.PeerURLs) == 0 {
			return nil, false
		}
		match := pod.FindStringSubmatch(hosturl.Canonical(hosturl.Host(m.PeerURLs[0])))
		if len(match) == 0 || (set != "" && set != match[1]+match[3]) {
			return nil, false
		}
		ordinal, err := strconv.Atoi(match[2])
		if err != nil {
			return nil, false
		}
		ordinals[m.PeerURLs[0]] = ordinal
		set = match[1] + match[3]
	}
	return ordinals, true
}

// compareNames orders etcd-9 before etcd-10, and a missing name after all others.
func compareNames(x, y string) int {
	if x == "" || y == "" {
		return len(y) - len(x)
	}
	parts := regexp.MustCompile(`\d+|\D+`)
	return slices.CompareFunc(parts.FindAllString(x, -1), parts.FindAllString(y, -1), func(p, q string) int {
		if strings.Trim(p+q, "0123456789") != "" {
			return cmp.Compare(p, q)
		}
		p = strings.TrimLeft(p, "0")
		q = strings.TrimLeft(q, "0")
		return cmp.Or(len(p)-len(q), cmp.Compare(p, q))
	})
}

// addSurplus makes targets of the surplus members. It runs in each round, so that a member that
// joins meanwhile is removed too, and one that has got its name meanwhile may stay.
func (r *removal) addSurplus(list etcdclient.List) *exit.Error {
	members, refusal := surplus(r.DownTo, list, r.Peers)
	if len(members) > 0 && undiscovered(list, r.Peers) {
		return wrongCluster(list)
	}
	r.result.Members = slices.DeleteFunc(r.result.Members, func(t Target) bool {
		_, listed := list.ByID(t.id)
		return listed && t.Outcome == NotRemoved && !slices.ContainsFunc(members, func(m etcdclient.Member) bool { return m.ID == t.id })
	})
	for _, m := range members {
		if r.target(m.ID) == nil {
			r.result.Members = append(r.result.Members, targetOf(m, r.Peers))
		}
	}
	return refusal
}

// fitsWithoutQuorum asks each endpoint for its own member list. If at least one answers, and none
// knows a surplus member, there is nothing to remove, and it sets the result.
func (r *removal) fitsWithoutQuorum(ctx context.Context) bool {
	lists := make([]*etcdclient.List, len(r.Endpoints))
	var asking sync.WaitGroup
	for i, endpoint := range r.Endpoints {
		asking.Go(func() {
			if list, err := r.LocalMembers(ctx, endpoint); err == nil {
				lists[i] = &list
			}
		})
	}
	asking.Wait()
	lists = slices.DeleteFunc(lists, func(list *etcdclient.List) bool { return list == nil })
	for _, list := range lists {
		if members, refusal := surplus(r.DownTo, *list, r.Peers); len(members) > 0 || refusal != nil {
			return false
		}
	}
	if len(lists) == 0 {
		return false
	}
	r.result = &Result{DryRun: r.DryRun, Members: []Target{}, Voters: len(lists[0].Voters()), Unconfirmed: true}
	if id := lists[0].ClusterID; id != 0 {
		r.result.ClusterID = id.String()
	}
	return true
}
