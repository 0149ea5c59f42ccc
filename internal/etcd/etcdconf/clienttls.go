package etcdconf

import (
	"slices"

	"github.com/etcdinit/etcdinit/internal/base/phrase"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// UnusedClientTLS returns a warning if TLS is configured for clients, but no client or metrics listener
// uses it. complete means that etcd gets no flag that c lacks.
func (c *Config) UnusedClientTLS(complete bool) (exit.Message, bool) {
	configured := c.ClientTLS.Enabled() || c.ClientTLS.ClientCertAuth
	listenersKnown := complete || c.File != "" || len(c.ListenClientURLs) > 0
	listeners := slices.Concat(c.ClientListeners(), c.MetricsListeners())
	usesTLS := func(l Listener) bool { return l.Scheme == "https" || l.Scheme == "unixs" }
	if !configured || !listenersKnown || slices.ContainsFunc(listeners, usesTLS) {
		return exit.Message{}, false
	}
	return exit.Message{
		Msg:     "certificates are configured for clients, but no client listener uses TLS",
		Details: []string{exit.Detail("listen-client-urls", phrase.List(c.ClientListeners(), ", ", Listener.String))},
		Note:    "Clients connect without encryption, and need no certificate.",
		Hints:   []string{"use https in listen-client-urls and advertise-client-urls"},
	}, true
}
