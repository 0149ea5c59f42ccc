package barrier

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"github.com/etcdinit/etcdinit/internal/base/dial"
)

// LogState says whether an etcd's member list contains all that it knows to be committed. etcd 3.4 and 3.5
// serve old lists while they replay their log after a start.
type LogState int

// The values of LogState.
const (
	LogUnknown      LogState = iota // it was not asked, or did not answer
	LogUnrecognized                 // its answer is none of etcd's, as from a proxy
	LogApplying                     // it is still applying its log
	LogApplied                      // it has applied its log, but may have missed later entries
)

// etcd's answers to the renewal of a lease that does not exist.
const (
	leaseNotFound     = "lease not found"                                              // lease.ErrLeaseNotFound
	leaseNotPrimary   = "not a primary lessor"                                         // lease.ErrNotPrimary
	leaseApplyTimeout = "waiting for node to catch up its applied index has timed out" // leasehttp.ErrLeaseHTTPTimeout
)

// checkLog asks an etcd whether it has applied its log, and reads its members again.
//
// The empty request renews lease 0, which lessor.Grant in etcd never creates. That changes nothing, and
// needs no quorum and no user. leaseHandler.ServeHTTP in etcd's leasehttp first waits up to a second for
// the committed entries to be applied. lessor.Renew then looks for the lease only on the leader.
func (s *ProbeResult) checkLog(ctx context.Context, session *session) {
	resume := dial.Pause(ctx, logCheckTime)
	defer resume()
	resp, err := session.do(ctx, http.MethodPost, "/leases")
	if err != nil {
		s.Detail = "no answer to POST /leases"
		return
	}
	leader := resp.is(http.StatusNotFound, leaseNotFound)
	switch {
	case resp.is(http.StatusRequestTimeout, leaseApplyTimeout):
		s.Log = LogApplying
		return
	case !leader && !resp.is(http.StatusBadRequest, leaseNotPrimary):
		s.Log = LogUnrecognized
		s.Detail = "an unknown answer to POST /leases: HTTP " + strconv.Itoa(resp.status)
		return
	}
	var after ProbeResult
	after.readMembers(ctx, session)
	switch {
	case after.ClusterID != s.ClusterID:
		s.Detail = "no second answer to GET /members"
	case listKey(after.Members) != listKey(s.Members):
		s.Members = after.Members
		s.Log = LogApplying
	default:
		s.Members = after.Members // A learner may have been promoted.
		s.Log = LogApplied
		s.Leader = leader
	}
}

// is reports whether the response is what http.Error writes for that status and text.
func (r *response) is(status int, text string) bool {
	return r.status == status && strings.TrimSpace(string(r.body)) == text
}
