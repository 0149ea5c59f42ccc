package agent

import (
	"errors"
	"fmt"

	"github.com/etcdinit/etcdinit/internal/decision"
	"github.com/etcdinit/etcdinit/internal/exit"
)

// revoke puts the mark back: a check after the release has shown that a copy of this disk
// runs. The next run sees the mark and is refused as well.
func (a *agent) revoke(out decision.Outcome) error {
	err := a.dir.unrelease(a.state)
	return errors.Join(&exit.Error{
		Status: exit.Unsafe, Reason: "disk-copied",
		Msg: fmt.Sprintf("refusing to start etcd on %s: after the release, %s; it is marked as pending again; stop the other process, or move this directory aside",
			a.Etcd.DataDir, a.contradictionWords(out)),
	}, err)
}
