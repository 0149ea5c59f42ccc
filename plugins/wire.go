package plugins

import "time"

const (
	// Version is the version of the contract that this package implements.
	Version = 1
	// MaxResponse is the maximum number of bytes that a plugin may print to stdout.
	MaxResponse = 1 << 20
)

// Values for [Request.Verb].
const (
	VerbInfo     = "info"
	VerbDiscover = "discover"
)

// Values for [Error.Code].
const (
	CodeRetry    = "retry"    // the source is unreachable or not ready yet
	CodeConfig   = "config"   // the parameters are invalid
	CodeInternal = "internal" // the plugin cannot continue
)

// Request is what a plugin reads from stdin.
type Request struct {
	Version int    `json:"version"`
	Verb    string `json:"verb"`
	// Timeout is the time until the plugin is killed, in seconds.
	Timeout    float64           `json:"timeout,omitempty"`
	Parameters map[string]string `json:"parameters,omitempty"`
	// Size is the expected number of members, and Token is etcd's initial-cluster-token. Each has its
	// zero value if it is not set.
	Size  int    `json:"size,omitempty"`
	Token string `json:"token,omitempty"`
	Node  Node   `json:"node,omitzero"`
}

// Node describes the host that etcdinit is running on.
type Node struct {
	Hostname string `json:"hostname,omitempty"`
	// Addresses lists the IP addresses of all interfaces, excluding loopback and link-local addresses.
	Addresses []string `json:"addresses,omitempty"`
}

// Response is what a plugin prints to stdout. Exactly one of Info, Peers and Error must be set.
type Response struct {
	Version int    `json:"version"`
	Info    *Info  `json:"info,omitempty"`
	Peers   []Peer `json:"peers,omitzero"` // omitted if nil; an empty list means no peers yet
	// TTL is how long, in seconds, caches may keep returning an outdated list of peers.
	TTL   float64 `json:"ttl,omitempty"`
	Error *Error  `json:"error,omitempty"`
}

// Info describes a plugin.
type Info struct {
	Name             string `json:"name"`
	Version          string `json:"version"`
	ContractVersions []int  `json:"contractVersions"`
	Description      string `json:"description,omitempty"`
	// Parameters lists the parameters that the plugin accepts. If it is nil, the plugin accepts any
	// parameter. If it is empty but not nil, the plugin accepts none.
	Parameters []Parameter `json:"parameters,omitzero"`
	// TTL is how long caches may keep returning an outdated list of peers to the plugin. Main includes
	// it in every response that lists peers.
	TTL time.Duration `json:"-"`
}

// Parameter describes a query key that the plugin accepts in its source URL.
type Parameter struct {
	Name        string `json:"name"`
	Description string `json:"description,omitempty"`
	Required    bool   `json:"required,omitempty"`
	Default     string `json:"default,omitempty"` // for display only; the plugin must apply the default itself
}

// Peer is one member of the cluster. Only Host is required. See README.md for the defaults of the other
// fields.
type Peer struct {
	Name       string   `json:"name,omitempty"`
	Host       string   `json:"host"`
	Port       int      `json:"port,omitempty"`
	Addrs      []string `json:"addrs,omitempty"`
	PeerURLs   []string `json:"peerURLs,omitempty"`
	ClientURLs []string `json:"clientURLs,omitempty"`
}
