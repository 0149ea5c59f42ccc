package etcdclient

import (
	"fmt"

	"go.etcd.io/etcd/client/pkg/v3/types"
)

// WrongMemberError means that a member's client URL leads to another member.
type WrongMemberError struct {
	Endpoint  string
	Got, Want types.ID
}

func (e *WrongMemberError) Error() string {
	return fmt.Sprintf("member %s answers at %s, not %s", e.Got, e.Endpoint, e.Want)
}
