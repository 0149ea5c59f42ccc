package diagnosis

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/exit"
)

// Identity is how this node can be recognised among the peers.
type Identity struct {
	Local   discovery.Local
	Err     error // why Local is unknown
	Missing bool  // this node is not among the peers that discovery has returned so far
}

// DiscoveryFailed makes a refusal from a discovery error: what was asked, which node asked,
// where its data are, and the read-only commands that ask again.
func (f *Facts) DiscoveryFailed(err error, node Identity) error {
	e, ok := errors.AsType[*discovery.Error](err)
	if !ok || exit.Refusal(err) != nil {
		return err
	}
	directory := ""
	if f.State != nil { // otherwise this run only searches the members
		directory = fmt.Sprintf(", its data-dir %s; %s", f.Etcd.DataDir, f.Committed())
	}
	refusal := &exit.Error{
		Status: exit.Of(err), Reason: exit.Reason(err), Msg: "finding the members in " + strings.TrimSuffix(SourceName(f.Source), ":"),
		Err: fmt.Errorf("%w%s; %s%s", err, ownRecordWords(e, node), nodeWords(node), directory),
	}
	if e.Kind != discovery.Config && !f.Pod && f.Commands.Flags != "" { // in a pod there is no shell
		refusal.Commands = []string{"etcdinit discover" + f.Commands.Flags}
	}
	return refusal
}

// ownRecordWords warns if this node's own record is, or may be, among the missing ones: a
// service that publishes it only when etcd is healthy would wait without limit.
func ownRecordWords(e *discovery.Error, node Identity) string {
	if e.Kind != discovery.Retry || len(e.Seen) == 0 {
		return ""
	}
	const why = "it must exist before etcd starts, so a service that publishes it only when etcd runs or is healthy can never complete the set"
	switch {
	case !node.Missing:
		return ""
	case slices.ContainsFunc(e.Seen, func(p discovery.Peer) bool { return len(p.Addrs) == 0 }): // not looked up yet
		return "; if this node's own record is among the missing ones: " + why
	}
	return "; this node's own record is among the missing ones: " + why
}

// nodeWords names this node by its addresses and names, by which it is found.
func nodeWords(node Identity) string {
	local, err := node.Local, node.Err
	if err != nil {
		return "this node (" + err.Error() + ")"
	}
	name := cmp.Or(local.Name, local.NameHint, local.Hostname)
	addrs := local.Addrs
	if local.Explicit.IsValid() {
		addrs = append(addrs[:0:0], local.Explicit)
	}
	var list []string
	for _, addr := range addrs {
		if len(addrs) == 1 || !addr.IsLinkLocalUnicast() && !addr.IsLoopback() {
			list = append(list, addr.String())
		}
	}
	return "this node is " + name + " (" + strings.Join(list, ", ") + ")"
}
