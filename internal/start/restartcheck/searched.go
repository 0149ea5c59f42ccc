package restartcheck

import (
	"strings"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/decision"
)

// withoutForeignSearch drops an answer from below a search domain, unless it has the stored member at
// this node. Nobody has named that domain, so it may be another cluster's, and must not stop this member.
func (n Node) withoutForeignSearch(l Lookup) Lookup {
	if len(l.Seen) == 0 || l.Seen[0].SearchDomain == "" || n.State.Pending || n.Disk == decision.DiskRemoved {
		return l
	}
	switch {
	case l.Plan != nil && n.State.Compare(l.Plan).SameMember, l.NamesStored:
		return l
	case errorKind(l.Err) == discovery.Retry:
		return Lookup{Err: l.Err}
	}
	return Lookup{Err: &discovery.Error{
		Kind:    discovery.Unusable,
		Msg:     "the records below the search domain " + l.Seen[0].SearchDomain + " do not have this member at this node, and are ignored",
		Details: []string{exit.Detail("stored peer URL", strings.Join(n.storedURLs(), ","))},
	}}
}
