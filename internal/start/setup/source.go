package setup

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/etcdinit/etcdinit/discovery"
	"github.com/etcdinit/etcdinit/discovery/dns"
	"github.com/etcdinit/etcdinit/discovery/execplugin"
	"github.com/etcdinit/etcdinit/discovery/file"
	"github.com/etcdinit/etcdinit/discovery/http"
	"github.com/etcdinit/etcdinit/discovery/srv"
	"github.com/etcdinit/etcdinit/discovery/static"
	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/etcd/peerset"
	"github.com/etcdinit/etcdinit/internal/report/exit"
	"github.com/etcdinit/etcdinit/internal/start/agent"
	"github.com/etcdinit/etcdinit/seed"
)

// Sources returns the discovery sources that a URL can name.
func Sources() discovery.Registry {
	return discovery.Registry{
		"srv":    srv.New,
		"dns":    dns.New,
		"static": static.New,
		"file":   file.New,
		"http":   http.New,
		"https":  http.New,
		"exec":   execplugin.New,
	}
}

// SetSource completes the source and the size of peers. Without a source, etcd's discovery-srv names
// the members, or else its initial-cluster.
func SetSource(peers *peerset.Options, etcd *etcdconf.Config) error {
	peers.SizeGiven = peers.Size > 0
	switch {
	case peers.Source != "":
	case etcd.DiscoverySRV != "":
		peers.Source = "srv://" + etcd.DiscoverySRV
	default:
		members, err := etcd.EffectiveMembers()
		if err != nil { // The objections already contain this error, and a member with data needs no list.
			members = []seed.Member{etcd.EffectiveSelf()}
		}
		peers.Source = "initial-cluster"
		peers.List = members
		peers.Size = cmp.Or(peers.Size, len(members))
	}
	if peers.Size < 0 {
		return fmt.Errorf("--size %d: a cluster has at least one member", peers.Size)
	}
	return nil
}

// CheckSize refuses a --size with which the members of a new cluster are not known.
func CheckSize(node agent.Node) error {
	switch o := node.Discovery; {
	case o.Size == 0 && strings.HasPrefix(o.Source, "srv:"):
		return exit.UsageWithHints("--size N is missing: SRV records do not show whether an answer is complete",
			"set --size or ETCDINIT_SIZE to the number of members")
	case !o.FromInitialCluster() || o.Size == len(o.List):
		return nil
	case node.Etcd.IgnoresDefaultList():
		return exit.UsageWithHints(fmt.Sprintf("initial-cluster has etcd's default value, but the size is %d", o.Size),
			"list all members in it, or set a discovery source")
	case node.Etcd.HasList():
		return node.Etcd.CheckInitialClusterConsistency(o.Size)
	default:
		return NoSource(node.Etcd)
	}
}

// NoSource is the error for a configuration that names no members.
func NoSource(etcd *etcdconf.Config) error {
	if etcd.File != "" {
		return exit.UsageWithHints("no discovery source: "+etcd.File+" has no discovery-srv and no initial-cluster",
			"add discovery-srv: DOMAIN to that file, or set --discovery URL")
	}
	return exit.UsageWithHints("no discovery source", "set --discovery-srv DOMAIN, --discovery URL, or etcd's initial-cluster")
}
