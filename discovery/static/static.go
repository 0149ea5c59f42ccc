package static

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/discovery/internal/count"
	"github.com/etcdinit/etcdinit/discovery/internal/resolve"
	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

type provider struct {
	peers []discovery.Peer
	dns   *resolve.Client
}

// New is the [discovery.Factory] for sources of the form
//
//	static:?peer=[NAME=]URL[,URL…][&peer=…]
//
// The list is taken to be complete, so it is a Config error if the expected size differs from its
// length. Host names are resolved again on every attempt.
func New(source *url.URL, env discovery.Env) (discovery.Provider, error) {
	if source.Host != "" || source.Opaque != "" || source.Path != "" {
		return nil, errors.New("want static:?peer=NAME=https://HOST:PORT&peer=… and nothing before the '?'")
	}
	values, err := url.ParseQuery(source.RawQuery)
	if err != nil {
		return nil, err
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if key != "peer" {
			return nil, fmt.Errorf("unknown option %q; known is peer", hosturl.ExcerptName(key))
		}
	}
	p := &provider{dns: resolve.New(env, resolve.Options{})}
	for i, text := range values["peer"] {
		peer, err := parse(text)
		if err != nil {
			return nil, fmt.Errorf("peer %d: %w", i+1, err)
		}
		p.peers = append(p.peers, peer)
	}
	if len(p.peers) == 0 {
		return nil, errors.New("no peer, want static:?peer=NAME=https://HOST:PORT&peer=…")
	}
	if env.Size != 0 && env.Size != len(p.peers) {
		return nil, &discovery.Error{
			Kind: discovery.Config, Msg: "static list: " + count.Message(len(p.peers), env.Size, "peer", "peers"),
			Hints: count.Hints(len(p.peers), env.Size),
		}
	}
	return p, nil
}

// parse reads NAME=URL,URL or URL,URL.
func parse(text string) (discovery.Peer, error) {
	p := discovery.Peer{AsIs: true}
	urls := text
	if name, rest, ok := strings.Cut(text, "="); ok && !strings.Contains(name, "://") {
		if name == "" {
			return p, errors.New("the name before '=' is empty")
		}
		p.Name = name
		urls = rest
	}
	for raw := range strings.SplitSeq(urls, ",") {
		u, err := hosturl.Parse(raw)
		if err != nil {
			return p, fmt.Errorf("URL %q: %w", hosturl.Excerpt(raw), err)
		}
		if p.Host == "" {
			p.Host, p.Port = u.Host, u.Port
		}
		p.PeerURLs = append(p.PeerURLs, u.String())
	}
	return p, nil
}

// Discover returns all peers of the list with their addresses, or a Retry with the hosts that
// do not resolve.
func (p *provider) Discover(ctx context.Context) ([]discovery.Peer, error) {
	return p.dns.Fill(ctx, p.peers)
}

// Sized reports that the list is complete.
func (p *provider) Sized() bool { return true }
