package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Reason is why a call to a running cluster failed.
type Reason int

// The reasons.
const (
	Unreachable  Reason = iota // no endpoint answered
	NoQuorum                   // an endpoint answered, but the cluster has no quorum now
	Unhealthy                  // etcd changes no members, because one of them is down or has been up for less than five seconds
	LearnerLimit               // the cluster already has as many learners as it allows
	NotInSync                  // a learner is too far behind the leader
	Denied                     // a user, a password or a certificate is missing or wrong
	NotLearner                 // it has already become a voter
	NoMember                   // the member is not in the list, or no longer
	URLTaken                   // a member with this peer URL is listed
	Other                      // an unknown failure
)

func (r Reason) String() string {
	return [...]string{"unreachable", "no quorum", "unhealthy", "too many learners", "not in sync", "denied", "not a learner", "no such member", "peer URL taken", "refused"}[r]
}

// Error is a failed call.
type Error struct {
	Reason Reason
	What   string // "add http://… as a learner"
	Err    error
}

func (e *Error) Error() string { return e.What + ": " + e.Err.Error() }

func (e *Error) Unwrap() error { return e.Err }

// Retryable reports that the same call may succeed later, without a repair.
func (e *Error) Retryable() bool { return e.Reason != Denied && e.Reason != Other }

// ReasonOf is the reason of a failed call; Other if the error is not an *Error.
func ReasonOf(err error) Reason {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Reason
	}
	return Other
}

// failure adds the reason to an error of the client.
func failure(what string, err error) error {
	if err == nil {
		return nil
	}
	reason := reasonFor(err)
	if errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded {
		err = fmt.Errorf("no answer in time (%w)", err)
	}
	return &Error{reason, what, err}
}

// reasonFor reads the error's text, because unrelated errors share codes, and versions before
// 3.6 have other codes.
func reasonFor(err error) Reason {
	text := err.Error()
	for _, known := range []struct {
		reason Reason
		texts  []string
	}{
		{Unhealthy, []string{desc(rpctypes.ErrGRPCUnhealthy), desc(rpctypes.ErrGRPCMemberNotEnoughStarted)}},
		{LearnerLimit, []string{desc(rpctypes.ErrGRPCTooManyLearners)}},
		{NotInSync, []string{desc(rpctypes.ErrGRPCLearnerNotReady)}},
		{NotLearner, []string{desc(rpctypes.ErrGRPCMemberNotLearner)}}, // the text above begins with this one
		{NoMember, []string{desc(rpctypes.ErrGRPCMemberNotFound)}},
		{URLTaken, []string{desc(rpctypes.ErrGRPCPeerURLExist), desc(rpctypes.ErrGRPCMemberExist)}},
		{Denied, []string{
			desc(rpctypes.ErrGRPCUserEmpty), desc(rpctypes.ErrGRPCUserNotFound), desc(rpctypes.ErrGRPCAuthFailed), desc(rpctypes.ErrGRPCPermissionDenied), desc(rpctypes.ErrGRPCInvalidAuthToken),
			"auth: user name is empty", "auth: user not found", "auth: permission denied", // maintenance requests before etcd 3.6
			"certificate", "tls: ",
		}},
		{NoQuorum, []string{
			desc(rpctypes.ErrGRPCNoLeader), desc(rpctypes.ErrGRPCTimeout), desc(rpctypes.ErrGRPCLeaderChanged),
			desc(rpctypes.ErrGRPCNotLeader), desc(rpctypes.ErrGRPCRequestTooManyRequests),
		}},
		{Unreachable, []string{desc(rpctypes.ErrGRPCNotSupportedForLearner)}}, // another endpoint is needed
	} {
		if slices.ContainsFunc(known.texts, func(part string) bool { return strings.Contains(text, part) }) {
			return known.reason
		}
	}
	code := status.Code(err)
	if e, ok := errors.AsType[rpctypes.EtcdError](err); ok { // the client's own text for the server's error
		code = e.Code()
	}
	switch {
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), code == codes.DeadlineExceeded, code == codes.Unavailable, code == codes.Canceled:
		return Unreachable
	}
	return Other
}

func desc(err error) string { return status.Convert(err).Message() }
