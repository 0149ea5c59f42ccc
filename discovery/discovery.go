package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
)

// Peer is one member of the cluster as a source describes it.
type Peer struct {
	// Name is the member name. If the source does not provide one, it defaults to the first label of
	// Host, or to the entire Host if several peers share that label.
	Name string `json:"name"`
	// Host is the peer's host name, lower-case and without a trailing dot, or
	// an IP address without brackets.
	Host string `json:"host"`
	// Port is the peer port.
	Port uint16 `json:"port"`
	// Addrs lists all addresses of Host, sorted. IPv4 addresses are in 4-byte form.
	Addrs []netip.Addr `json:"addrs"`
	// PeerURLs and ClientURLs are sorted lists of URLs in the form scheme://host:port. If a source does
	// not provide client URLs, Await derives them from Env.ClientListeners.
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs,omitempty"`
	// Alias is the canonical name of Host if DNS returned a CNAME record.
	Alias string `json:"alias,omitempty"`
	// TTL is how long caches may keep returning an outdated result, or 0 if the source is not cached. A
	// mismatch is considered final only after this time has passed.
	TTL time.Duration `json:"-"`
	// AsIs permits a name that [CheckStable] would otherwise reject. It is set if the operator
	// specified the name or explicitly allowed it.
	AsIs bool `json:"-"`
	// SearchDomain is the domain from the DNS search list under which the peer was found. It is empty
	// if the name in the source was used as written.
	SearchDomain string `json:"-"`
}

// Provider finds the peers of one cluster.
type Provider interface {
	// Discover returns either the complete peer set or an error, never a partial set. It makes a single
	// attempt. Await calls it again after any error, except an *Error whose kind is not Retry.
	Discover(ctx context.Context) ([]Peer, error)
}

// Sized is a Provider that knows the number of peers, because its source is a complete list. Await does
// not require a size for such a provider.
type Sized interface {
	Provider
	// Sized reports whether Discover always returns a complete list.
	Sized() bool
}

// Listener is the scheme and port of one listen URL.
type Listener struct {
	Scheme string
	Port   uint16
}

// Env describes the node and its etcd configuration to a source. The zero value of a field means that
// it is not set.
type Env struct {
	Size            int              // expected number of members
	PeerScheme      string           // "http" or "https", from the peer TLS configuration
	ClientScheme    string           // "http" or "https", from the client TLS configuration
	PeerPorts       []uint16         // ports of listen-peer-urls (or of initial-advertise-peer-urls)
	MappedPorts     bool             // the ports in the records may differ from those that etcd listens on
	ClientListeners []Listener       // listen-client-urls
	ClientURLs      []string         // advertise-client-urls; if set, client URLs are not looked up in the source
	ServiceSuffix   string           // discovery-srv-name
	DNSServers      []netip.AddrPort // --dns-server; if empty, the servers in ResolvConf are used
	ResolvConf      string           // if empty, "/etc/resolv.conf" is used
	Token           string           // initial-cluster-token
	PluginDirs      []string         // directories that the exec: source searches for plugins
	Pod             bool             // whether this process runs in a pod; affects hints and shortens the first retry delays
	LocalAddrs      []netip.Addr     // this node's addresses; if empty, all addresses of this host are used
	Log             *zap.Logger

	// NoMember is set if this process is not acting for a member. A short SRV name is then expanded
	// with the search list in the same way as by Go's resolver, regardless of LocalAddrs.
	NoMember bool
}

// Kubernetes reports whether hints about Services and pods apply to host. They do if host is a
// Kubernetes cluster DNS name, or if this process is running in a pod.
func (e Env) Kubernetes(host string) bool {
	return e.Pod || slices.Contains(strings.Split(host, "."), "svc")
}

// ClientPort reports whether this node's etcd uses a port for clients and not for peers.
func (e Env) ClientPort(port uint16) bool {
	return !e.MappedPorts && len(e.PeerPorts) > 0 && !slices.Contains(e.PeerPorts, port) &&
		slices.ContainsFunc(e.ClientListeners, func(l Listener) bool { return l.Port == port })
}

// A Factory creates the provider for a source URL, without making any requests. [Registry.Open] sets
// PeerScheme, ClientScheme, ResolvConf and Log in env before calling it. An error should describe what
// is wrong with the source. Open adds the source to the error and converts it to an *Error of kind
// Config.
type Factory func(source *url.URL, env Env) (Provider, error)

// Registry maps the lower-case scheme of a source URL to its factory. Write it as a map literal, so
// that a duplicate scheme is a compile error.
type Registry map[string]Factory

// Open returns the provider for a source URL such as "srv://example.org", without making any requests.
// If the URL is invalid, it returns an *Error of kind Config.
func (r Registry) Open(source string, env Env) (Provider, error) {
	bad := func(format string, args ...any) (Provider, error) {
		return nil, &Error{
			Kind:    Config,
			Msg:     fmt.Sprintf("invalid discovery source %q", hosturl.Excerpt(source)),
			Details: []string{fmt.Sprintf(format, args...)},
		}
	}
	known := strings.Join(slices.Sorted(maps.Keys(r)), ", ")
	scheme, _, ok := strings.Cut(source, ":")
	if !ok {
		example := "srv://example.org"
		switch {
		case strings.HasPrefix(source, "/"):
			example = "file://" + hosturl.Excerpt(source)
		case source != "":
			example = "srv://" + hosturl.Excerpt(source)
		}
		return bad("no scheme, want a URL such as %s; known schemes: %s", example, known)
	}
	factory, ok := r[strings.ToLower(scheme)]
	if !ok {
		return bad("unknown scheme %q; known schemes: %s", hosturl.Excerpt(scheme), known)
	}
	u, err := url.Parse(source)
	if err != nil && strings.Contains(source, "@") { // source and err may show a part of a password
		return nil, &Error{
			Kind: Config, Msg: "the discovery source " + scheme + ":… is not a valid URL",
			Hints: []string{"user and password are not allowed in a source"},
		}
	}
	if err != nil {
		return bad("%s", openProblem(source, hosturl.Cause(err)))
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
	return bad("%s", openProblem(source, err))
}

// openProblem describes an error of url.Parse or of a factory. It replaces the messages that could
// quote part of a parameter's value.
func openProblem(source string, err error) string {
	if regexp.MustCompile(`^[^:]*://[^/?]*=`).MatchString(source) {
		return "the host contains '='; parameters must follow a '?'"
	}
	if _, ok := errors.AsType[url.EscapeError](err); ok {
		return "invalid URL escape; write %25 for '%'"
	}
	return err.Error()
}

// Kind classifies an [Error], so that the caller can decide how to handle it.
type Kind int

// The kinds of errors. The corresponding exit status of the etcdinit command is in parentheses.
const (
	Retry    Kind = iota + 1 // the source is incomplete or not reachable yet; try again (30)
	Config                   // a malformed source or option (20)
	Unusable                 // a complete, definitive result that cannot be used (40)
	NotSelf                  // this host matches none of the peers, or more than one (41)
	Plugin                   // a plugin failed permanently or violated the contract (33)
)

// Error reports why discovery failed: a short cause, the evidence, and hints.
type Error struct {
	Kind Kind
	// Msg is the cause in at most 100 characters, not counting one path, URL or DNS name.
	Msg string
	// Details lists the evidence, one fact per entry. Peers with the same problem share an entry.
	Details []string
	// After is the delay that the source requested before the next attempt (a plugin's retryAfter, or
	// the HTTP Retry-After header). It is zero if the source did not request one.
	After time.Duration
	Err   error // the cause, or nil

	// Stale is how long the result that caused an Unusable or Config error may remain cached. Await
	// keeps retrying for that long, up to 30 seconds. If Stale is zero, Await does not retry such an
	// error.
	Stale time.Duration
	// AtDeadline is the kind that Await reports if this Retry error persists until the deadline. If it
	// is zero, the kind remains Retry.
	AtDeadline Kind
	// Negative is set on a Retry error if the source responded that the name does not exist or that
	// there are no peers. It is not set if the source was unreachable.
	Negative bool
	// Seen lists the peers that were found before a Retry error. Use it only for progress messages,
	// never as a result.
	Seen []Peer
	// Hints suggest what to check. Await includes the hints of a Retry error only after it has been
	// waiting for a while, because most such errors are temporary.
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

// Named returns err prefixed with name, which identifies the query or the server. If err is not an
// *Error, the result is of kind Retry.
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
