package locate

import (
	"context"
	"slices"
	"strings"
	"sync"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdclient"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// PreferTLS gives a scheme to the endpoints that lack one, for a user who has set one of etcdctl's TLS
// settings. A nil *PreferTLS leaves them as they are, which means plain text.
type PreferTLS struct {
	Log *zap.Logger

	warned sync.Map // has the endpoints that were reported as plain text
}

// Complete returns the endpoints in the same order. One without a scheme gets https, unless its server
// answers only in plain text. A server may be down now, so a caller that retries calls this again.
func (p *PreferTLS) Complete(ctx context.Context, access etcdclient.Access, endpoints []string) []string {
	if p == nil {
		return endpoints
	}
	ctx, cancel := halfOfTimeLeft(ctx)
	defer cancel()
	urls := slices.Clone(endpoints)
	var probes sync.WaitGroup
	for i, endpoint := range endpoints {
		if !hasScheme(endpoint) {
			probes.Go(func() { urls[i] = p.urlOf(ctx, access, endpoint) })
		}
	}
	probes.Wait()
	return urls
}

func (p *PreferTLS) urlOf(ctx context.Context, access etcdclient.Access, addr string) string {
	if !access.OnlyPlainText(ctx, addr) {
		return "https://" + addr
	}
	if _, again := p.warned.LoadOrStore(addr, true); !again {
		exit.Message{
			Msg:   addr + " answers in plain text, so the TLS settings are not used for it",
			Hints: []string{"write http://" + addr + " to accept that, or https://" + addr + " to require TLS"},
		}.Warn(p.Log)
	}
	return "http://" + addr
}

// hasScheme also knows the forms unix:PATH and unixs:PATH of etcd's client.
func hasScheme(endpoint string) bool {
	return strings.Contains(endpoint, "://") || strings.HasPrefix(endpoint, "unix:") || strings.HasPrefix(endpoint, "unixs:")
}
