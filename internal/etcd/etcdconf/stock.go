package etcdconf

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/etcd/pkg/v3/netutil"

	"github.com/etcdinit/etcdinit/internal/base/hosturl"
	"github.com/etcdinit/etcdinit/internal/base/smallfile"
	"github.com/etcdinit/etcdinit/seed"
)

// DefaultName is the name of a member that is given none.
const DefaultName = "default"

// EffectiveMembers returns the members that etcd itself would start with: those of initial-cluster, or
// else this member alone.
func (c *Config) EffectiveMembers() ([]seed.Member, error) {
	members, err := c.InitialMembers()
	if err != nil || len(members) > 0 {
		return members, err
	}
	return []seed.Member{c.EffectiveSelf()}, nil
}

// EffectiveSelf is this member as etcd itself would name and advertise it.
func (c *Config) EffectiveSelf() seed.Member {
	self := seed.Member{Name: cmp.Or(c.Name, DefaultName), PeerURLs: c.AdvertisePeerURLs}
	if len(self.PeerURLs) > 0 {
		return self
	}
	self.PeerURLs = []string{defaultPeerURL}
	if l := c.PeerListeners(); len(l) > 0 && l[0].Host == netip.IPv4Unspecified().String() {
		if host, err := netutil.GetDefaultHost(); err == nil && host != "" {
			self.PeerURLs = []string{c.PeerTLS.Scheme() + "://" + hosturl.Join(host, l[0].Port)}
		}
	}
	return self
}

// CheckStored refuses an initial-cluster, or the cluster of one that its absence implies, that differs
// from the members in the data.
func (c *Config) CheckStored(stored []seed.Member) error {
	listed, err := c.EffectiveMembers()
	if err != nil || samePeers(listed, stored) {
		return err
	}
	return withHint(invalidf("%s differs from the members in the data", c.place("initial-cluster")),
		"set it to the stored members on every node; to recover with other members, list them in --discovery",
		"configured are "+describePeers(listed), "stored are "+describePeers(stored))
}

// StartsNoMember reports whether an etcd command line only prints something, or runs a proxy.
func StartsNoMember(args []string) bool {
	if len(args) > 1 && (args[1] == "gateway" || args[1] == "grpc-proxy") {
		return true
	}
	all, _ := arguments(args) // CheckCommand reports the error
	return slices.ContainsFunc(all, func(a argument) bool {
		on, _ := strconv.ParseBool(a.Value)
		return a.Name == "help" || a.Name == "h" || a.Name == "version" && on
	})
}

// Survey is what etcd's settings show before any of them is checked.
type Survey struct {
	HasSRV bool // discovery-srv is set
	// Nameless means that flags and variables give neither a name nor a data directory.
	Nameless bool
	// Unmanaged names a setting with which etcdinit cannot prepare the member, or is "".
	Unmanaged string
}

// Glance reads the settings that Load would read, and refuses none of them.
func Glance(file string, flags []Flag, environ []string) Survey {
	env, values := lookup(environ), map[string]string{}
	if file = cmp.Or(file, env["ETCD_CONFIG_FILE"]); file != "" {
		data, _ := smallfile.ReadUpTo(file, maxFileSize) // Load reports both errors
		if d, _ := parseFile(file, data); d != nil {
			values = d.values()
		}
	} else {
		for _, k := range readKeys() {
			values[k.flag] = env[variable(k.flag)]
		}
		for _, f := range flags {
			values[f.Name] = f.Value
		}
	}
	s := Survey{HasSRV: values["discovery-srv"] != "", Nameless: file == "" && values["name"]+values["data-dir"] == ""}
	uses := func(match func(url string) bool, flags ...string) bool {
		return slices.ContainsFunc(flags, func(flag string) bool {
			return slices.ContainsFunc(strings.Split(values[flag], ","), match)
		})
	}
	peerURLs := []string{"listen-peer-urls", "initial-advertise-peer-urls", "initial-cluster"}
	autoTLS, _ := strconv.ParseBool(values["peer-auto-tls"])
	switch forced, _ := strconv.ParseBool(values["force-new-cluster"]); {
	case forced:
		s.Unmanaged = "force-new-cluster"
	case values["discovery"]+values["discovery-config"]+values["discovery-endpoints"]+values["discovery-token"] != "":
		s.Unmanaged = "etcd's discovery service"
	case uses(func(u string) bool { return strings.Contains(u, "unix://") || strings.Contains(u, "unixs://") }, peerURLs[1:]...):
		s.Unmanaged = "a unix socket as a peer URL"
	case (autoTLS || values["peer-cert-file"] != "") && uses(func(u string) bool { return strings.Contains(u, "http://") }, peerURLs...):
		s.Unmanaged = "peer TLS and http peer URLs"
	case uses(func(u string) bool {
		return strings.HasSuffix(strings.TrimSpace(u), ":0") && !strings.Contains(u, "unix")
	},
		append(peerURLs, "listen-client-urls", "advertise-client-urls")...):
		s.Unmanaged = "port 0"
	}
	return s
}
