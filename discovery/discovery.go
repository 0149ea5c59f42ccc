package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// Peer is one member of the cluster as a source describes it.
type Peer struct {
	// Name is the member name. If the source gives none, it is the first label of
	// Host or, if several peers have that label, the whole Host.
	Name string `json:"name"`
	// Host is the peer's host name, lower-case and without a trailing dot, or
	// an IP address without brackets.
	Host string `json:"host"`
	// Port is the peer port.
	Port uint16 `json:"port"`
	// Addrs are all addresses of Host, sorted; IPv4 addresses have 4 bytes.
	Addrs []netip.Addr `json:"addrs"`
	// PeerURLs and ClientURLs are scheme://host:port, sorted. If a source knows no client
	// URLs, Await derives them from the client listeners (Env.ClientListeners).
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs,omitempty"`
	// Alias is the canonical name behind Host if DNS answered with a CNAME.
	Alias string `json:"alias,omitempty"`
	// TTL is how long caches may still give an older answer; 0 if the source has
	// no caches. A mismatch is final only after that time.
	TTL time.Duration `json:"-"`
	// AsIs allows a name that CheckStable would refuse, because the operator wrote it or
	// allowed it.
	AsIs bool `json:"-"`
	// SearchDomain is the domain of the search list below which the peer was found. It is "" if
	// the source's name was used as written.
	SearchDomain string `json:"-"`
}

// Provider finds the peers of one cluster.
type Provider interface {
	// Discover returns the complete peer set or an error, never a part of it. It asks once;
	// Await repeats it after any error, except an *Error of another kind than Retry.
	Discover(ctx context.Context) ([]Peer, error)
}

// Sized is a Provider that knows the number of peers, because its source is a
// complete list. Await needs no size for it.
type Sized interface {
	Provider
	// Sized reports whether the answer is always complete.
	Sized() bool
}

// Listener is the scheme and port of one listen URL.
type Listener struct {
	Scheme string
	Port   uint16
}

// Env is what a source may know about the node and etcd's configuration. A zero value means
// "not set".
type Env struct {
	Size            int              // members expected
	PeerScheme      string           // "http" or "https", from the peer TLS configuration
	ClientScheme    string           // the same for clients
	PeerPorts       []uint16         // ports of listen-peer-urls (or of initial-advertise-peer-urls)
	MappedPorts     bool             // the ports in the records may differ from those that etcd listens on
	ClientListeners []Listener       // listen-client-urls
	ClientURLs      []string         // advertise-client-urls; if set, no source is asked for client URLs
	ServiceSuffix   string           // discovery-srv-name
	DNSServers      []netip.AddrPort // --dns-server; empty: those of ResolvConf
	ResolvConf      string           // "": "/etc/resolv.conf"
	Token           string           // initial-cluster-token
	PluginDirs      []string         // where exec: looks for plugins
	Pod             bool             // this process runs in a pod; for hints, and for shorter first waits
	LocalAddrs      []netip.Addr     // this node's addresses; empty: all addresses of this host
	Log             *zap.Logger

	// NoMember is set if this process does not belong to a member. A short SRV name is then completed
	// as by Go's resolver, without regard to LocalAddrs.
	NoMember bool
}

// Kubernetes reports whether advice about Services and pods makes sense for a host
// name: it is a name of a Kubernetes cluster, or this process runs in a pod.
func (e Env) Kubernetes(host string) bool {
	return e.Pod || slices.Contains(strings.Split(host, "."), "svc")
}

// ClientPort reports whether this node's etcd uses a port for clients and not for peers.
func (e Env) ClientPort(port uint16) bool {
	return !e.MappedPorts && len(e.PeerPorts) > 0 && !slices.Contains(e.PeerPorts, port) &&
		slices.ContainsFunc(e.ClientListeners, func(l Listener) bool { return l.Port == port })
}

// Factory makes the provider of a source URL, without any request. Registry.Open has
// set PeerScheme, ClientScheme, ResolvConf and Log in env. The error says what is wrong
// with the source; Open adds the source and makes it an *Error of kind Config.
type Factory func(source *url.URL, env Env) (Provider, error)

// Registry maps the scheme of a source URL, in lower case, to its factory. Write it as a map
// literal: then a duplicate scheme does not compile.
type Registry map[string]Factory

// Open makes the provider for a source URL such as "srv://example.org", without any
// request. If the URL is wrong, the error is an *Error of kind Config.
func (r Registry) Open(source string, env Env) (Provider, error) {
	bad := func(format string, args ...any) (Provider, error) {
		return nil, &Error{
			Kind:    Config,
			Msg:     fmt.Sprintf("invalid discovery source %q", shown(source)),
			Details: []string{fmt.Sprintf(format, args...)},
		}
	}
	known := strings.Join(slices.Sorted(maps.Keys(r)), ", ")
	scheme, _, ok := strings.Cut(source, ":")
	if !ok {
		example := "srv://example.org"
		switch {
		case strings.HasPrefix(source, "/"):
			example = "file://" + shown(source)
		case source != "":
			example = "srv://" + shown(source)
		}
		return bad("no scheme, want a URL such as %s; known schemes: %s", example, known)
	}
	factory, ok := r[strings.ToLower(scheme)]
	if !ok {
		return bad("unknown scheme %q; known schemes: %s", scheme, known)
	}
	u, err := url.Parse(source)
	if err != nil && strings.Contains(source, "@") { // source and err may show a part of a password
		return nil, &Error{
			Kind: Config, Msg: "the discovery source " + scheme + ":… is not a valid URL",
			Hints: []string{"user and password are not allowed in a source"},
		}
	}
	if err != nil {
		return bad("%v", hosturl.Cause(err))
	}
	if strings.Contains(source, "#") {
		return bad("'#' starts a fragment, and no source has one; write %%23")
	}
	if u.User != nil {
		return bad("user and password are not allowed in a source")
	}
	env.PeerScheme = cmp.Or(env.PeerScheme, "http")
	env.ClientScheme = cmp.Or(env.ClientScheme, "http")
	env.ResolvConf = cmp.Or(env.ResolvConf, "/etc/resolv.conf")
	if env.Log == nil {
		env.Log = zap.NewNop()
	}
	p, err := factory(u, env)
	if err == nil {
		return p, nil
	}
	if _, ok := errors.AsType[*Error](err); ok {
		return nil, err
	}
	return bad("%v", err)
}

// shown formats a source for a message, without its user and query, which may contain secrets.
func shown(source string) string {
	s, _, cut := strings.Cut(source, "?")
	if at := strings.LastIndex(s, "@"); at >= 0 {
		if i := strings.Index(s, "//"); i >= 0 && i < at {
			s = s[:i+2] + "…" + s[at:]
		}
	}
	if cut {
		s += "?…"
	}
	return s
}

// Kind says what an error of this package means for the caller.
type Kind int

// The kinds of errors, each with the exit status that it leads to.
const (
	Retry    Kind = iota + 1 // not complete or not reachable yet; ask again (30)
	Config                   // a malformed source or option (20)
	Unusable                 // a complete, definite answer that cannot be used (40)
	NotSelf                  // this host is not one of the peers, or several (41)
	Plugin                   // a plugin failed for good or broke the contract (33)
)

// Error reports why discovery failed: a short cause, the evidence, and hints.
type Error struct {
	Kind Kind
	// Msg is the cause in at most 100 characters, not counting one path, URL or DNS name.
	Msg string
	// Details are the evidence, one fact in each. Peers with the same problem share an entry.
	Details []string
	// After is how long the source asks to be left alone (a plugin's retryAfter, HTTP's
	// Retry-After); 0: it does not say.
	After time.Duration
	Err   error // the cause, or nil

	// Stale is how long caches may still give the answer that led to an Unusable or a Config: Await asks
	// again until then, but not longer than half a minute. 0: the error is final.
	Stale time.Duration
	// AtDeadline is the kind of a Retry that lasts until the deadline; 0: Retry.
	AtDeadline Kind
	// Negative is set for a Retry if the source has answered that it has no such name or no peers. It
	// is not set if the source could not be reached.
	Negative bool
	// Seen are the peers that a Retry has found so far. They are only for
	// progress messages, never an answer.
	Seen []Peer
	// Hints say what to check. Await shows those of a Retry only after a while, because most
	// waits end on their own.
	Hints []string
}

// Error returns the cause, the details and the hints on one line.
func (e *Error) Error() string {
	s := e.Msg
	if e.Err != nil {
		if s != "" {
			s += ": "
		}
		s += e.Err.Error()
	}
	if len(e.Details) > 0 {
		s += "; " + strings.Join(e.Details, "; ")
	}
	if len(e.Hints) > 0 {
		s += "; hint: " + strings.Join(e.Hints, "; ")
	}
	return s
}

func (e *Error) Unwrap() error { return e.Err }

// Named puts a name before an error: what was asked, or which server. If err is not an *Error,
// it becomes a Retry.
func Named(name string, err error) *Error {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return &Error{Kind: Retry, Msg: name, Err: err}
	}
	c := *e
	c.Msg = strings.TrimSuffix(name+": "+e.Msg, ": ")
	return &c
}

// bare is the error without its hints.
func (e *Error) bare() *Error {
	c := *e
	c.Hints = nil
	return &c
}
