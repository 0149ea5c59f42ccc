package health

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
)

func TestUntrustedCertificateNamesTheCA(t *testing.T) {
	t.Parallel()
	s := healthySurvey()
	untrusted := &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}
	failing("ac", &etcdclient.Error{Reason: etcdclient.Unreachable, What: "ask", Err: untrusted})(s)
	rows := s.rows()
	for _, row := range []Row{rows[0], rows[2]} {
		assert.Equal(t, Unreachable, row.State)
		assert.Equal(t, []string{"set ETCDINIT_CACERT to the CA that signed the members' certificates"}, row.Hints)
	}
}

// onlyFollowerAnswers is a cluster without TLS in which only b's client port is reachable.
type onlyFollowerAnswers struct {
	Cluster

	connectedToC bool
}

func (onlyFollowerAnswers) CertificateExpiry(context.Context, string) (time.Time, error) {
	return time.Time{}, refused()
}

func (c onlyFollowerAnswers) Peers(_ context.Context, endpoint string) (map[types.ID]etcdclient.Contact, error) {
	if endpoint != "http://b:2379" {
		return nil, refused()
	}
	return map[types.ID]etcdclient.Contact{0xc: {Connected: c.connectedToC}}, nil
}

func TestClosedClientPortsSeenFromAFollower(t *testing.T) {
	t.Parallel()
	for connected, want := range map[bool]string{true: "the firewall of its client port", false: "start etcd there"} {
		s := healthySurvey()
		failing("ac", refused())(s)
		s.seen[0xc] = s.withDetails(t.Context(), onlyFollowerAnswers{connectedToC: connected}, s.list.Members[2], "")
		assert.Contains(t, s.rows()[2].Hints[0], want)
	}
}
