package agent

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/exit"
)

// explainDiscovery makes a refusal from a discovery error: what was asked, which node asked,
// where its data are, and the read-only commands that ask again.
func (a *agent) explainDiscovery(err error) error {
	e, ok := errors.AsType[*discovery.Error](err)
	if !ok || exit.Refusal(err) != nil {
		return err
	}
	directory := ""
	if a.state != nil { // otherwise this run only searches the members
		directory = fmt.Sprintf(", its data-dir %s; %s", a.Etcd.DataDir, a.committedWords())
	}
	refusal := &exit.Error{
		Status: exit.Of(err), Reason: exit.Reason(err), Msg: "finding the members in " + strings.TrimSuffix(sourceWords(a.Discovery.Source), ":"),
		Err: fmt.Errorf("%w%s; %s%s", err, a.ownRecordWords(e), a.nodeWords(), directory),
	}
	if e.Kind != discovery.Config && !a.Discovery.Pod && a.Commands.Flags != "" { // in a pod there is no shell
		refusal.Commands = []string{"etcdinit discover" + a.Commands.Flags}
	}
	return refusal
}

// ownRecordWords warns if this node's own record is, or may be, among the missing ones: a
// service that publishes it only when etcd is healthy would wait without limit.
func (a *agent) ownRecordWords(e *discovery.Error) string {
	if e.Kind != discovery.Retry || len(e.Seen) == 0 {
		return ""
	}
	const why = "it must exist before etcd starts, so a service that publishes it only when etcd runs or is healthy can never complete the set"
	_, err := a.finder().Match(e.Seen)
	switch self, ok := errors.AsType[*discovery.Error](err); {
	case !ok || self.Kind != discovery.NotSelf:
		return ""
	case slices.ContainsFunc(e.Seen, func(p discovery.Peer) bool { return len(p.Addrs) == 0 }): // not looked up yet
		return "; if this node's own record is among the missing ones: " + why
	}
	return "; this node's own record is among the missing ones: " + why
}

// nodeWords names this node by its addresses and names, by which it is found.
func (a *agent) nodeWords() string {
	local, err := a.finder().Local()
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
