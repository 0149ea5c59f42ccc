// Package etcdconf reads etcd's static configuration in the same way as etcd, and writes it back with
// the settings that the seeded member needs.
//
// etcd can be configured in two ways and never mixes them. With a configuration file
// (--config-file, otherwise ETCD_CONFIG_FILE), only the file's keys count: etcd silently ignores
// other flags and ETCD_* variables. Without one, a flag overrides its variable, and an empty
// variable counts as missing. Read follows the same rules, and refuses no setting. It collects the
// mistakes that it finds as objections, and the caller decides what they mean.
package etcdconf

import (
	"fmt"

	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// TLS is one of etcd's two TLS sections.
type TLS struct {
	CertFile, KeyFile             string
	ClientCertFile, ClientKeyFile string // used for dialling, if set
	TrustedCAFile                 string
	AllowedCN, AllowedHostname    string // several are joined by commas
	CRLFile                       string // for peers; a configuration file has no documented key for it
	ClientCertAuth, AutoTLS       bool
	SkipClientSAN                 bool // for peers
}

// Enabled reports whether the URLs of this side are https.
func (t TLS) Enabled() bool { return t.AutoTLS || (t.CertFile != "" && t.KeyFile != "") }

// Scheme is the scheme of the URLs of this side.
func (t TLS) Scheme() string {
	if t.Enabled() {
		return "https"
	}
	return "http"
}

// Config has the settings of etcd that matter before its first start. A zero value means that
// the key is absent.
type Config struct {
	File string // path of the configuration file, "" for flags and variables

	Name, DataDir, WALDir               string
	DiscoverySRV, DiscoverySRVName      string
	InitialCluster                      string
	InitialClusterToken                 string
	InitialClusterState                 string
	ListenPeerURLs, ListenClientURLs    []string
	AdvertisePeerURLs, AdvertiseClients []string
	PeerTLS, ClientTLS                  TLS
	CipherSuites                        []string
	TLSMinVersion, TLSMaxVersion        string
	MaxLearners                         int
	// DefaultDataDir means that DataDir is etcd's default, NAME.etcd.
	DefaultDataDir bool
	// IgnoredDataDir is the value of ETCD_DATA_DIR if etcd ignores it for the file's other directory.
	IgnoredDataDir string
	// Objections are the mistakes in the configuration. A value that etcd cannot parse is absent above.
	Objections Objections
	// Warnings are about values that some minors of etcd read differently, or not at all.
	Warnings []string

	doc      []byte             // the configuration file as it was read
	settings map[string]setting // by flag name: every etcd setting that was given
	release  release            // that of the etcd that will run, once CheckVersion has been called
	// emptyBooleanErr is the objection to a boolean flag with an empty value, or nil.
	emptyBooleanErr error
	namelessErr     error // the objection that neither a name nor a data-dir is given, or nil
}

// Handoff has the settings that etcd still needs when its directory is seeded. They come from
// the members bucket, so a restart needs no DNS.
type Handoff struct {
	Name                string
	AdvertisePeerURLs   []string
	AdvertiseClientURLs []string
	// DataDir is set only if etcd's configuration has none.
	DataDir string
	// InitialCluster is set only for an etcd that joins a running cluster by itself.
	InitialCluster string
	// Bootstraps means that this etcd takes part in a bootstrap that stock members have begun.
	Bootstraps bool
	// Restart means that the member has data, so no setting of etcd makes the handoff fail.
	Restart bool
	// The listen URLs are set by --listen-self only.
	ListenPeerURLs, ListenClientURLs, ListenClientHTTPURLs []string
	// Overrides replace other settings of etcd for this start.
	Overrides []Flag
}

// Flag is one of etcd's flags on a command line.
type Flag struct {
	Name, Value string // Name without dashes: "data-dir"
}

// Variable is the environment variable with the same meaning.
func (f Flag) Variable() string { return variableName(f.Name) }

// invalid is the refusal of a configuration: what is wrong and where, and the cause or nil.
func invalid(msg string, cause error) *exit.Error {
	return &exit.Error{Status: exit.Config, Reason: exit.ReasonConfiguration, Msg: msg, Err: cause}
}

// invalidf is invalid with a formatted message and no cause.
func invalidf(format string, args ...any) *exit.Error {
	return invalid(fmt.Sprintf(format, args...), nil)
}

// withHint adds a hint and lines of evidence to a refusal.
func withHint(e *exit.Error, hint string, details ...string) error {
	e.Hints = append(e.Hints, hint)
	e.Details = append(e.Details, details...)
	return e
}

// setting is one value and where it comes from.
type setting struct {
	value  string
	origin origin
	place  string // the origin and the key, for messages
}

// origin is the way in which a setting was given.
type origin int

const (
	originFile origin = iota
	originFlag
	originVariable
)

// place reports where the key's value comes from, with the key: "etcd.yaml:7: name", "flag
// --name", "variable ETCD_NAME".
func (c *Config) place(flag string) string {
	if s, ok := c.settings[flag]; ok {
		return s.place
	}
	return c.settingName(flag)
}

// settingName is the name by which a setting can be set: the file's key if there is a file, because
// then etcd ignores flags and variables.
func (c *Config) settingName(flag string) string {
	if k, ok := allKeys()[flag]; ok && c.File != "" && k.path != "-" {
		return k.yamlPath()
	}
	return flag
}

// defaultToken is etcd's own initial-cluster-token.
const defaultToken = "etcd-cluster"

// Token returns the initial cluster token, or etcd's default.
func (c *Config) Token() string {
	if _, given := c.settings["initial-cluster-token"]; given || c.InitialClusterToken != "" {
		return c.InitialClusterToken
	}
	return defaultToken
}

// TokenIsDefault reports whether the token is the default, so that it does not distinguish
// this cluster from others.
func (c *Config) TokenIsDefault() bool {
	return c.Token() == "" || c.Token() == defaultToken
}
