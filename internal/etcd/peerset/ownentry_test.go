package peerset

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/etcd/etcdconf"
	"github.com/etcdinit/etcdinit/internal/report/exit"
)

// This node is the member "a", on a machine with the addresses 192.0.2.1 and 192.0.2.21.
func TestCheckOwnEntry(t *testing.T) {
	t.Parallel()
	records := map[string]string{
		"here": "::ffff:192.0.2.1", "debian": "127.0.1.1", "other": "192.0.2.2", "nat": "192.0.2.99", "all": "192.0.2.1 192.0.2.2",
	}
	resolve := func(_ context.Context, _, host string) (addrs []netip.Addr, _ error) {
		if addr, err := netip.ParseAddr(host); err == nil {
			return []netip.Addr{addr}, nil
		}
		if records[host] == "" {
			return nil, &net.DNSError{Name: host, IsTimeout: host == "slow", IsNotFound: host == "late"}
		}
		for text := range strings.FieldsSeq(records[host]) {
			addrs = append(addrs, netip.MustParseAddr(text))
		}
		return addrs, nil
	}
	const clones = "a=192.0.2.1,a=192.0.2.2,a=192.0.2.3"
	for name, tt := range map[string]struct {
		list, advertised, selfIP string
		advertisedPort           string
		size                     int
		unreadableAddrs          bool

		refuses, warns bool
	}{
		"one name three times":           {list: clones, advertised: "192.0.2.1", refuses: true},
		"clones advertise nothing":       {list: clones, refuses: true},
		"clones with a size":             {list: clones, size: 1, refuses: true},
		"clones with --self-ip":          {list: clones, selfIP: "192.0.2.1", refuses: true},
		"clones advertise a slow name":   {list: clones, advertised: "slow", refuses: true},
		"clones in a sandbox":            {list: clones, advertised: "192.0.2.1", unreadableAddrs: true, refuses: true},
		"clones advertise a shared name": {list: "a=here,a=other", advertised: "all", refuses: true},
		"clones before their records":    {list: "a=here,a=late", advertised: "here", refuses: true},
		"clones with an expired lookup":  {list: "a=here,a=slow", advertised: "here", warns: true},
		"clones with a failing server":   {list: "a=here,a=fails", advertised: "here", warns: true},
		"two of three share a name":      {list: "a=here,a=other,b=b", refuses: true},
		"two of four share a name":       {list: "a=here,a=other,b=b,c=c", refuses: true},
		"two pairs of clones":            {list: "a=here,a=other,b=b,b=c", refuses: true},
		"a copy with another port":       {list: "a=other", advertised: "other", advertisedPort: "2379", refuses: true},
		"another machine's list":         {list: "a=other", advertised: "192.0.2.1", refuses: true},

		"own address":                {list: "a=192.0.2.1"},
		"both own addresses":         {list: "a=192.0.2.1,a=192.0.2.21"},
		"link-local address":         {list: "a=169.254.0.1"},
		"own name":                   {list: "a=here", advertised: "slow"},
		"own name on loopback":       {list: "a=debian", advertised: "192.0.2.1"},
		"a name of all machines":     {list: "a=all"},
		"a name without a record":    {list: "a=late", advertised: "192.0.2.1", warns: true},
		"an expired lookup":          {list: "a=slow", warns: true},
		"advertised needs no lookup": {list: "a=slow", advertised: "slow"},
		"a sandbox":                  {list: "a=192.0.2.1", unreadableAddrs: true, warns: true},

		"NAT":                        {list: "a=nat", refuses: true},
		"NAT, advertised":            {list: "a=nat", advertised: "nat"},
		"NAT, advertised by name":    {list: "a=192.0.2.99", advertised: "nat"},
		"NAT, by a late name":        {list: "a=192.0.2.99", advertised: "late", warns: true},
		"NAT, by a slow name":        {list: "a=192.0.2.99", advertised: "slow", warns: true},
		"NAT with --self-ip":         {list: "a=nat", selfIP: "192.0.2.99"},
		"NAT with a size":            {list: "a=nat", size: 1},
		"NAT in a full list":         {list: "a=nat,b=b"},
		"NAT as each second URL":     {list: "a=here,a=nat,b=b,b=b2,c=c,c=c2", advertised: "here"},
		"a late name in a full list": {list: "a=here,a=late,b=b,c=c", warns: true},

		"localhost":                   {list: "a=localhost"},
		"localhost beside an address": {list: "a=localhost", advertised: "192.0.2.1", warns: true},
		"wildcard beside an address":  {list: "a=0.0.0.0", advertised: "192.0.2.1", warns: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			etcd := &etcdconf.Config{InitialCluster: regexp.MustCompile(`=([^,]+)`).ReplaceAllString(tt.list, "=http://${1}:2380")}
			if tt.advertised != "" {
				etcd.AdvertisePeerURLs = []string{"http://" + tt.advertised + ":" + cmp.Or(tt.advertisedPort, "2380")}
			}
			list, err := etcd.InitialMembers()
			require.NoError(t, err)
			f := Finder{Etcd: etcd, List: list, Size: tt.size, SizeGiven: tt.size > 0, Resolve: resolve}
			if tt.selfIP != "" {
				f.SelfIP = netip.MustParseAddr(tt.selfIP)
			}
			f.LocalAddrs = func(string) ([]netip.Addr, error) {
				if tt.unreadableAddrs {
					return nil, errors.ErrUnsupported
				}
				return []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.21")}, nil
			}

			warnings, err := f.CheckOwnEntry(t.Context(), list[0])
			assert.Equal(t, tt.warns, len(warnings) > 0, "warnings: %v", warnings)
			if tt.refuses {
				assert.Equal(t, exit.Config, exit.Of(err))
			} else {
				assert.NoError(t, err)
			}
		})
	}
}
