package etcdconf

import (
	_ "embed" // for keyTable
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/tlsutil"
	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdinit/etcdinit/internal/base/etcdversion"
	"github.com/etcdinit/etcdinit/internal/base/flagname"
)

// kind is the type of a value for etcd.
type kind int

const (
	text       kind = iota
	boolean         // a Go flag without a value means true
	integer         // a whole number; it has 64 bits in the file
	unsigned        // a whole number that is not negative
	unsigned32      // a 32-bit number that is not negative
	duration        // "5m" as a flag, nanoseconds in the file
	list            // comma separated as a flag, a sequence in the file
	urls            // comma separated in both
	section         // has other keys; only in the file
	anything        // taken as it is
)

// key is one of etcd's settings: its flag, and its path in the file.
type key struct {
	flag string // "" if only the file has it
	kind kind
	// choices are the allowed texts; without any, every text is allowed.
	choices []string
	path    string // "" if the file uses the flag's name, "-" if the file does not have it
	// fileSince and fileUntil are the first and the last minor of 3.x whose configuration file has it.
	fileSince, fileUntil int
	// flagSince and flagUntil are the first and the last minor that has the flag.
	flagSince, flagUntil int
	// field returns the key's field of Config: *string, *bool, *int or *[]string. It is set only for the
	// settings that matter before etcd's first start.
	field func(*Config) any
}

// yamlPath is its place in the file; "outer.inner" in a section.
func (k key) yamlPath() string {
	if k.path == "" {
		return k.flag
	}
	return k.path
}

// isPath reports whether the value is a path.
func (k key) isPath() bool {
	return strings.HasSuffix(k.flag, "-dir") || strings.HasSuffix(k.flag, "-file")
}

// keyTable has every setting of each known minor, one per line: the flag, or "!" and the path in
// the file if there is no flag; the kind, or the allowed texts; the minors that have the flag, and
// those whose file has the key ("-" for none, "3.5-" for all since 3.5); the path in the file if it is
// not the flag. The tests compare it with etcd's own parser and the released servers.
//
//go:embed keys.txt
var keyTable string

// allKeys are all settings of etcd by flag name; those without a flag by "!" and their path. A
// run needs them a dozen times, so the table is parsed once; the map is never changed.
var allKeys = sync.OnceValue(parseKeys) //nolint:gochecknoglobals // a table that never changes

// fileKeys are the settings that a configuration file can have, by their path there.
var fileKeys = sync.OnceValue(func() map[string]key { //nolint:gochecknoglobals // a table that never changes
	known := make(map[string]key, len(allKeys()))
	for _, k := range allKeys() {
		if k.path != "-" && k.fileSince > 0 {
			known[k.yamlPath()] = k
		}
	}
	return known
})

func parseKeys() map[string]key {
	kinds := map[string]kind{
		"text": text, "bool": boolean, "int": integer, "uint": unsigned, "uint32": unsigned32, "duration": duration, "list": list,
		"urls": urls, "section": section, "any": anything,
	}
	all := make(map[string]key, strings.Count(keyTable, "\n"))
	for line := range strings.Lines(keyTable) {
		words := strings.Fields(line)
		k := key{flag: words[0], kind: kinds[words[1]]}
		if strings.Contains(words[1], "|") {
			k.choices = strings.Split(words[1], "|")
		}
		k.flagSince, k.flagUntil = minorRange(words[2])
		k.fileSince, k.fileUntil = minorRange(words[3])
		if k.fileSince == 0 {
			k.path = "-"
		}
		if len(words) > 4 {
			k.path = words[4]
		}
		if path, ok := strings.CutPrefix(k.flag, "!"); ok {
			k.flag = ""
			k.path = path
		}
		all[words[0]] = k
	}
	for _, u := range used() {
		k := all[u.flag]
		k.field = u.value
		all[u.flag] = k
	}
	for _, flag := range []string{"discovery-endpoints", "discovery-token"} {
		k := all[flag]
		k.path = "" // refused in the file, too, under the flag's name
		all[flag] = k
	}
	return all
}

// minorRange reads "3.4-3.7". It returns zeros for "-". An open range such as "3.4-" ends at the newest
// known minor, because nothing is known about later ones.
func minorRange(word string) (first, last int) {
	from, to, _ := strings.Cut(word, "-")
	if from != "" && to == "" {
		return etcdversion.Parse(from).Minor(), etcdversion.NewestMinor
	}
	return etcdversion.Parse(from).Minor(), etcdversion.Parse(to).Minor()
}

// fieldKeys are the settings that matter before etcd's first start, in the order of the help.
func fieldKeys() []key {
	all := allKeys()
	var keys []key
	for _, u := range used() {
		keys = append(keys, all[u.flag])
	}
	return keys
}

// refusedKeys are the settings that do not work with a seeded directory.
func refusedKeys() []key {
	all := allKeys()
	return []key{all["discovery"], all["discovery-config"], all["discovery-endpoints"], all["discovery-token"], all["force-new-cluster"]}
}

// inspectedKeys are the settings that etcdinit reads.
func inspectedKeys() []key { return append(fieldKeys(), refusedKeys()...) }

// variableName is the environment variable of a flag.
func variableName(flag string) string {
	return "ETCD_" + flagname.ToVariable(flag)
}

// IsSettingVariable reports whether an environment variable is a setting of a known minor. etcd ignores other
// ETCD_* variables, which images and wrapper scripts use for their own purposes.
func IsSettingVariable(name string) bool {
	for _, k := range allKeys() {
		if k.flagSince > 0 && variableName(k.flag) == name {
			return true
		}
	}
	return name == variableName("config-file")
}

// use describes what a setting is for, and in which field it is.
type use struct {
	flag, usage string
	value       func(*Config) any
}

// used lists the settings that matter before etcd's first start.
func used() []use {
	return []use{
		{"name", "this member's `NAME` (optional)", func(c *Config) any { return &c.Name }},
		{"data-dir", "the data `DIRECTORY`", func(c *Config) any { return &c.DataDir }},
		{"wal-dir", "a dedicated `DIRECTORY` for the write-ahead log (WAL)", func(c *Config) any { return &c.WALDir }},
		{"listen-peer-urls", "`URLS` that etcd listens on for peers", func(c *Config) any { return &c.ListenPeerURLs }},
		{"listen-client-urls", "`URLS` that etcd listens on for clients", func(c *Config) any { return &c.ListenClientURLs }},
		{
			"initial-advertise-peer-urls", "peer `URLS` that this member advertises (optional)",
			func(c *Config) any { return &c.AdvertisePeerURLs },
		},
		{"advertise-client-urls", "client `URLS` that this member advertises (optional)", func(c *Config) any { return &c.AdvertiseClients }},
		{"discovery-srv", "the `DOMAIN` whose SRV records list the members", func(c *Config) any { return &c.DiscoverySRV }},
		{"discovery-srv-name", "the `SUFFIX` of the SRV service name", func(c *Config) any { return &c.DiscoverySRVName }},
		{"initial-cluster", "the `LIST` of members; must agree with discovery", func(c *Config) any { return &c.InitialCluster }},
		{"initial-cluster-token", "a `TOKEN` that is unique to this cluster", func(c *Config) any { return &c.InitialClusterToken }},
		{"initial-cluster-state", "initial cluster `STATE`: new or existing", func(c *Config) any { return &c.InitialClusterState }},
		{"max-learners", "allow at most `N` learners in the cluster", func(c *Config) any { return &c.MaxLearners }},
		{"peer-cert-file", "the peer certificate `FILE`", func(c *Config) any { return &c.PeerTLS.CertFile }},
		{"peer-key-file", "the peer key `FILE`", func(c *Config) any { return &c.PeerTLS.KeyFile }},
		{"peer-client-cert-file", "the certificate `FILE` for connecting to peers", func(c *Config) any { return &c.PeerTLS.ClientCertFile }},
		{"peer-client-key-file", "the key `FILE` for connecting to peers", func(c *Config) any { return &c.PeerTLS.ClientKeyFile }},
		{"peer-client-cert-auth", "require peers to present a client certificate", func(c *Config) any { return &c.PeerTLS.ClientCertAuth }},
		{"peer-trusted-ca-file", "the peer CA `FILE`", func(c *Config) any { return &c.PeerTLS.TrustedCAFile }},
		{"peer-auto-tls", "use self-signed certificates for peer TLS", func(c *Config) any { return &c.PeerTLS.AutoTLS }},
		{"peer-cert-allowed-cn", "common `NAMES` allowed in peer certificates", func(c *Config) any { return &c.PeerTLS.AllowedCN }},
		{"peer-cert-allowed-hostname", "host `NAMES` allowed in peer certificates", func(c *Config) any { return &c.PeerTLS.AllowedHostname }},
		{"peer-crl-file", "the revocation list `FILE` for peer certificates", func(c *Config) any { return &c.PeerTLS.CRLFile }},
		{
			"peer-skip-client-san-verification", "skip verification of the SAN field in peers' client certificates",
			func(c *Config) any { return &c.PeerTLS.SkipClientSAN },
		},
		{
			"experimental-peer-skip-client-san-verification", "the name of --peer-skip-client-san-verification in etcd 3.4 to 3.6",
			func(c *Config) any { return &c.PeerTLS.SkipClientSAN },
		},
		{"cipher-suites", "the allowed TLS cipher `SUITES`", func(c *Config) any { return &c.CipherSuites }},
		{"tls-min-version", "the minimum TLS `VERSION`", func(c *Config) any { return &c.TLSMinVersion }},
		{"tls-max-version", "the maximum TLS `VERSION`", func(c *Config) any { return &c.TLSMaxVersion }},
		{"cert-file", "the server certificate `FILE`", func(c *Config) any { return &c.ClientTLS.CertFile }},
		{"key-file", "the server key `FILE`", func(c *Config) any { return &c.ClientTLS.KeyFile }},
		{
			"client-cert-file", "the certificate `FILE` for connecting to client ports",
			func(c *Config) any { return &c.ClientTLS.ClientCertFile },
		},
		{"client-key-file", "the key `FILE` for connecting to client ports", func(c *Config) any { return &c.ClientTLS.ClientKeyFile }},
		{"client-cert-auth", "require clients to present a certificate", func(c *Config) any { return &c.ClientTLS.ClientCertAuth }},
		{"trusted-ca-file", "the client CA `FILE`", func(c *Config) any { return &c.ClientTLS.TrustedCAFile }},
		{"auto-tls", "use self-signed certificates for client TLS", func(c *Config) any { return &c.ClientTLS.AutoTLS }},
		{
			"client-cert-allowed-hostname", "host `NAMES` allowed in client certificates",
			func(c *Config) any { return &c.ClientTLS.AllowedHostname },
		},
	}
}

// FlagInfo is one of etcd's flags that matter before its first start.
type FlagInfo struct {
	Name, Usage string
	Bool        bool
}

// Flags lists etcd's flags that matter before its first start.
func Flags() []FlagInfo {
	var flags []FlagInfo
	for _, u := range used() {
		flags = append(flags, FlagInfo{Name: u.flag, Usage: u.usage, Bool: allKeys()[u.flag].kind == boolean})
	}
	return flags
}

// Given are the settings that came as flags or variables, in the order of their names.
// With a configuration file, there are none.
func (c *Config) Given() []Flag {
	if c.File != "" {
		return nil
	}
	var flags []Flag
	for _, name := range sortedKeys(c.settings) {
		if value := c.settings[name].value; value != "" && allKeys()[name].field != nil { // the others do not matter here
			flags = append(flags, Flag{name, value})
		}
	}
	return flags
}

// etcdDefault is etcd's default for a key that is not in the file.
func (k key) etcdDefault() string {
	if k.kind == boolean {
		return "false"
	}
	return map[string]string{
		"name":                        "default",
		"listen-peer-urls":            DefaultPeerURL,
		"listen-client-urls":          defaultClientURL,
		"initial-advertise-peer-urls": DefaultPeerURL,
		"advertise-client-urls":       defaultClientURL,
		"initial-cluster":             "default=" + DefaultPeerURL,
		"initial-cluster-token":       defaultToken,
		"initial-cluster-state":       "new",
		"max-learners":                "1",
	}[k.flag]
}

// canonical is the value as etcd understands it, so that two spellings of one value are equal.
// "" is an absent value.
func (k key) canonical(value string) (string, error) {
	if value == "" {
		return "", nil
	}
	switch k.kind {
	case boolean:
		b, err := strconv.ParseBool(value)
		if err != nil {
			return "", invalidf("%q is neither true nor false", value)
		}
		return strconv.FormatBool(b), nil
	case unsigned, unsigned32:
		n, err := strconv.ParseUint(value, 0, 64)
		if err != nil {
			return "", invalidf("%q is not a whole number", value)
		}
		return strconv.FormatUint(n, 10), nil
	case integer:
		n, err := strconv.ParseInt(value, 0, 64)
		if err != nil {
			return "", invalidf("%q is not a whole number", value)
		}
		return strconv.FormatInt(n, 10), nil
	case duration:
		if _, err := time.ParseDuration(value); err != nil {
			return "", invalidf("%q is not a duration such as 5m", value)
		}
	case urls:
		us, err := parseURLs(value)
		return strings.Join(us, ","), err
	case text:
		return value, k.checkText(value)
	case list:
		if k.flag == "cipher-suites" {
			_, err := tlsutil.GetCipherSuites(strings.Split(value, ","))
			return value, err
		}
	case section, anything:
	}
	return value, nil
}

// checkValue returns why etcd exits on a value of a flag or a variable, or nil.
func (k key) checkValue(value string) error {
	if value != "" {
		_, err := k.canonical(value)
		return err
	}
	if slices.Contains([]kind{boolean, integer, unsigned, unsigned32, duration}, k.kind) ||
		slices.Contains([]string{"cipher-suites", "cors", "log-outputs", "logger", "proxy", "v2-deprecation"}, k.flag) {
		return invalidf("the value is empty")
	}
	return nil
}

// checkText refuses a text with which no etcd starts.
func (k key) checkText(value string) error {
	switch {
	case len(k.choices) > 0 && !k.isChoice(value):
		return invalidf("%q must be one of %s", value, strings.Join(k.choices, ", "))
	case k.flag == "auto-compaction-retention" && !isRetention(value):
		return invalidf("%q is neither a whole number nor a duration such as 12h", value)
	case k.flag == "cors":
		for origin := range strings.SplitSeq(value, ",") {
			if _, err := parseURLs(origin); err != nil && origin != "*" {
				return invalidf("%q: every etcd wants * or an origin with its port, such as https://app.example.org:443", origin)
			}
		}
	case k.flag == "auth-token" && value != "simple" && !strings.HasPrefix(value, "simple,") && !strings.HasPrefix(value, "jwt,"):
		return invalidf("%q is neither simple nor jwt,sign-method=…,pub-key=…", value)
	}
	return nil
}

// isChoice reports whether a value is one of the key's choices. Only a log level may have capitals.
func (k key) isChoice(value string) bool {
	if slices.Contains(k.choices, value) {
		return true
	}
	return k.flag == "log-level" && slices.Contains(k.choices, strings.ToLower(value))
}

// isRetention reports whether a value is a whole number or a duration, as etcd's parseCompactionRetention requires.
func isRetention(value string) bool {
	if number, err := strconv.Atoi(value); err == nil && number >= 0 {
		return true
	}
	_, err := time.ParseDuration(value)
	return err == nil
}

// read stores a value in its field of Config. URLs that etcd accepts are stored even if there is an
// error, because etcd will use them.
func (k key) read(c *Config, value string) error {
	canonical, err := k.canonical(value)
	if err == nil {
		k.set(c, canonical)
	} else if accepted, ok := k.etcdURLs(value); ok {
		k.set(c, accepted)
	}
	return err
}

// etcdURLs parses a list of URLs with etcd's own parser, which accepts more than canonical does.
func (k key) etcdURLs(value string) (canonical string, ok bool) {
	if k.kind != urls {
		return "", false
	}
	parsed, err := types.NewURLs(strings.Split(value, ","))
	return parsed.String(), err == nil
}

// severityOf is the severity of a value that canonical refuses.
func (k key) severityOf(value string) Severity {
	if _, ok := k.etcdURLs(value); ok {
		return Tolerated
	}
	return Fatal
}

// set stores a canonical value in its field of Config.
func (k key) set(c *Config, value string) {
	switch v := k.field(c).(type) {
	case *string:
		*v = value
	case *bool:
		*v = value == "true"
	case *int:
		*v, _ = strconv.Atoi(value) // canonical has read it
	case *[]string:
		*v = nil
		if value != "" {
			*v = slices.Compact(strings.Split(value, ","))
		}
	}
}
