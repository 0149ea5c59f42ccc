package discovery

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdinit/etcdinit/internal/testkit/ownprocess"
)

// setUpNetwork runs commands of ip(8) in the namespace that ownprocess has made for the test.
func setUpNetwork(t *testing.T, commands string) {
	t.Helper()
	if os.Getenv("ETCDINIT_TEST_OWN_NETWORK") == "" {
		t.Skip("this machine allows no network namespace")
	}
	ip := exec.CommandContext(t.Context(), "ip", "-batch", "-")
	ip.Stdin = strings.NewReader(commands)
	if out, err := ip.CombinedOutput(); err != nil {
		t.Skipf("the test needs ip, veth devices and IPv6: %v\n%s", err, out)
	}
}

func TestLocalAddrsAgreeWithPackageNet(t *testing.T) {
	t.Parallel()
	if ownprocess.DelegateWithNetwork(t) {
		return
	}
	setUpNetwork(t, `link add lan type veth peer name tunnel
link add off type veth peer name bare
link set lan up
link set tunnel up
link set bare up
address add 192.0.2.1/24 dev lan
address add 192.0.2.2/24 dev lan
address add 192.0.2.3/24 dev lan label lan:1
address add 169.254.0.1/16 dev lan
address add 2001:db8::1/64 dev lan
address add 2001:db8::2/64 dev lan nodad
address add 198.51.100.1 peer 198.51.100.2 dev tunnel
address add 2001:db8:1::1 peer 2001:db8:1::2 dev tunnel
address add 203.0.113.1/24 dev off
`)
	interfaces, err := net.Interfaces()
	require.NoError(t, err)
	var want []hostInterface
	for _, i := range interfaces {
		addrs, err := i.Addrs()
		require.NoError(t, err)
		h := hostInterface{name: i.Name, up: i.Flags&net.FlagUp != 0}
		if h.up {
			h.addrs = usable(addrs)
		}
		want = append(want, h)
	}
	got, err := hostInterfaces()
	require.NoError(t, err)
	assert.Equal(t, want, got)

	for _, row := range []struct{ which, addrs, err string }{
		{which: "lan", addrs: "[192.0.2.1 192.0.2.2 192.0.2.3 2001:db8::1 2001:db8::2]"},
		{which: "tunnel", addrs: "[198.51.100.1 2001:db8:1::1]"},
		{which: "!lan", addrs: "[127.0.0.1 198.51.100.1 ::1 2001:db8:1::1]"},
		{which: "off", err: "interface off is down"},
		{which: "bare", err: "interface bare has no global address"},
	} {
		addrs, err := LocalAddrs(row.which)
		if row.err != "" {
			assert.ErrorContains(t, err, row.err)
			continue
		}
		assert.NoError(t, err, row.which)
		assert.Equal(t, row.addrs, fmt.Sprint(addrs), row.which)
	}
	assert.Equal(t, "lan", LocalInterfaces()[netip.MustParseAddr("192.0.2.3")])
}

// Each read of the table allocates, so the bytes show repeated reads on a machine of any speed.
func TestAddressTableIsReadOnce(t *testing.T) {
	if ownprocess.DelegateWithNetwork(t) {
		return
	}
	var commands strings.Builder
	for i := range 50 {
		fmt.Fprintf(&commands, "link add pod%d up type veth peer name peer%[1]d\n", i)
		for service := range 20 {
			fmt.Fprintf(&commands, "address add 198.18.%d.%d/32 dev pod%[1]d\n", i, service)
		}
	}
	setUpNetwork(t, commands.String())
	oneRead := allocatedBy(func() {
		_, err := net.Interfaces()
		require.NoError(t, err)
		_, err = net.InterfaceAddrs()
		require.NoError(t, err)
	})
	got := allocatedBy(func() {
		_, err := hostInterfaces()
		require.NoError(t, err)
	})
	assert.Less(t, got, 3*oneRead)
}

func allocatedBy(fn func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}
