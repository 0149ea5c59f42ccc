package diagnosis

import (
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/phrase"
	"github.com/etcdinit/etcdinit/internal/etcd/fixcmd"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// RenamedWarning is the warning for a member whose machine has a new name in discovery.
func (f *Facts) RenamedWarning(discovered []string) exit.Message {
	s := f.State
	m := exit.Message{
		Msg: "discovery has a new name for this machine, so the member starts with its stored peer URL",
		Details: []string{
			exit.Detail("member", phrase.Member(s.Self.Name, s.MemberID)),
			exit.Detail("stored", strings.Join(s.Self.PeerURLs, ",")),
			exit.Detail("discovered", strings.Join(discovered, ",")),
		},
		Note:     "The stored URL must lead to this machine until the member is moved.",
		Hints:    []string{"to move the member to the new name, run this while the cluster is healthy, and then restart this member:"},
		Commands: []string{fixcmd.Update(f.Commands.Etcdctl(f.storedEndpoints()), s.MemberID.String(), discovered)},
	}
	if f.Etcd.PeerTLS.CertFile != "" {
		m.Hints = slices.Insert(m.Hints, 0, "check that this member's peer certificate contains the new name")
	}
	return m
}

// storedEndpoints are the client URLs that the voters have published. They fit the certificates and the
// listeners, which a loopback address may not.
func (f *Facts) storedEndpoints() (endpoints []string) {
	for _, m := range f.State.Members {
		if !m.IsLearner {
			endpoints = append(endpoints, hosturl.ClientEndpoints(m.ClientURLs, m.PeerURLs)...)
		}
	}
	if len(endpoints) == 0 {
		return f.Etcd.ClientURLsOn(hosturl.FirstHost(f.State.Self.PeerURLs))
	}
	slices.Sort(endpoints)
	return slices.Compact(endpoints)
}
