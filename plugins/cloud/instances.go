package main

import (
	"fmt"
	"net/netip"
	"slices"
)

// instances converts a provider's result to a sorted list with one entry per instance.
//
// The mdns provider includes a port in each address; for other providers the port is 0. The azure,
// os and vsphere providers return every address of an instance, so addresses outside network are
// dropped if network is valid.
func instances(answer []string, network netip.Prefix) ([]netip.AddrPort, error) {
	var found []netip.AddrPort
	for _, text := range answer {
		at, err := netip.ParseAddrPort(text)
		ip := at.Addr()
		if err != nil {
			if ip, err = netip.ParseAddr(text); err != nil {
				return nil, fmt.Errorf("the provider gave %q, which is not an IP address", text)
			}
		}
		if ip = ip.Unmap(); !network.IsValid() || network.Contains(ip) {
			found = append(found, netip.AddrPortFrom(ip, at.Port()))
		}
	}
	slices.SortFunc(found, netip.AddrPort.Compare)
	return slices.Compact(found), nil
}
