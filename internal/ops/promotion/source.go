package promotion

import (
	"cmp"
	"context"
	"errors"
	"net"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/peertls"
)

// rejectedSourceReason explains a comparison that failed because the learner's etcd rejects the source address of
// requests from its own host. Behind NAT, they come from the gateway or from loopback, which a peer certificate rarely
// covers. etcd only closes the connection, as it does when it stops, so the certificate must confirm the cause.
func (p *Promotion) rejectedSourceReason(ctx context.Context, failure error) (why reason, rejected bool) {
	closed, ok := errors.AsType[*etcdclient.LocalCloseError](failure)
	if !ok || exit.AsError(failure) != nil { // A final error has its own hints.
		return reason{}, false
	}
	t := p.opts.Etcd.PeerTLS
	checker, err := peertls.Config{
		CertFile: t.CertFile, KeyFile: t.KeyFile, ClientCertFile: t.ClientCertFile, ClientKeyFile: t.ClientKeyFile,
		CAFile: t.TrustedCAFile, ClientCertAuth: t.ClientCertAuth, SkipClientSAN: t.SkipClientSAN,
	}.Load()
	if err != nil || !checker.RejectsOwnSource(ctx, closed.Source) {
		return reason{}, false
	}
	address, _, _ := net.SplitHostPort(closed.Source.String()) // A TCP address always has a port.
	return reason{
		cause:  "its etcd rejects connections from " + address,
		detail: failure.Error(),
		hint:   "add the IP address " + address + " to the peer certificate " + cmp.Or(t.ClientCertFile, t.CertFile),
	}, true
}
