package plugins

import "time"

const (
	// Version is the version of the contract that this package speaks.
	Version = 1
	// MaxResponse is how many bytes a plugin may print to stdout.
	MaxResponse = 1 << 20
)

// The verbs of a Request.
const (
	VerbInfo     = "info"
	VerbDiscover = "discover"
)

// The codes of an Error.
const (
	CodeRetry    = "retry"    // the source is unreachable or not ready yet
	CodeConfig   = "config"   // the parameters are wrong
	CodeInternal = "internal" // the plugin cannot continue
)

// Request is what a plugin reads from stdin.
type Request struct {
	Version int    `json:"version"`
	Verb    string `json:"verb"`
	// Timeout is the time until the plugin is killed, in seconds.
	Timeout    float64           `json:"timeout,omitempty"`
	Parameters map[string]string `json:"parameters,omitempty"`
	// Size is the expected number of members, Token etcd's initial-cluster-token; 0 and "" if
	// not set.
	Size  int    `json:"size,omitempty"`
	Token string `json:"token,omitempty"`
	Node  Node   `json:"node,omitzero"`
}

// Node is what etcdinit knows about its host.
type Node struct {
	Hostname string `json:"hostname,omitempty"`
	// Addresses are those of all interfaces, without loopback and link-local
	// ones.
	Addresses []string `json:"addresses,omitempty"`
}

// Response is what a plugin prints to stdout: exactly one of Info, Peers and
// Error.
type Response struct {
	Version int    `json:"version"`
	Info    *Info  `json:"info,omitempty"`
	Peers   []Peer `json:"peers,omitzero"` // nil: absent; empty: no peers yet
	// TTL is how many seconds caches may still return older peers.
	TTL   float64 `json:"ttl,omitempty"`
	Error *Error  `json:"error,omitempty"`
}

// Info is what a plugin says about itself.
type Info struct {
	Name             string `json:"name"`
	Version          string `json:"version"`
	ContractVersions []int  `json:"contractVersions"`
	Description      string `json:"description,omitempty"`
	// Parameters nil: the plugin accepts any; empty: it accepts none.
	Parameters []Parameter `json:"parameters,omitzero"`
	// TTL is how long caches may still give the plugin older peers; Main adds it to every answer.
	TTL time.Duration `json:"-"`
}

// Parameter is one key of the plugin's source.
type Parameter struct {
	Name        string `json:"name"`
	Description string `json:"description,omitempty"`
	Required    bool   `json:"required,omitempty"`
	Default     string `json:"default,omitempty"` // for humans
}

// Peer is one member of the cluster. Only Host is required; README.md has the defaults for the
// rest.
type Peer struct {
	Name       string   `json:"name,omitempty"`
	Host       string   `json:"host"`
	Port       int      `json:"port,omitempty"`
	Addrs      []string `json:"addrs,omitempty"`
	PeerURLs   []string `json:"peerURLs,omitempty"`
	ClientURLs []string `json:"clientURLs,omitempty"`
}
