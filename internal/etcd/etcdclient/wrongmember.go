package etcdclient

import (
	"fmt"

	"go.etcd.io/etcd/client/pkg/v3/types"
)

// OwnClientURLHint is the hint for a WrongMemberError.
const OwnClientURLHint = "if a load balancer is in between, set advertise-client-urls on each member to its own host"

// WrongMemberError means that a member's client URL leads to another member.
type WrongMemberError struct {
	Endpoint  string
	Got, Want types.ID
}

func (e *WrongMemberError) Error() string {
	return fmt.Sprintf("member %s answers at %s, not %s", e.Got, e.Endpoint, e.Want)
}
