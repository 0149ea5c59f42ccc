package main

import (
	"fmt"
	"net/netip"
	"slices"
)

// instances converts a provider's answer to one sorted entry for each instance.
//
// The provider mdns adds a port to each address; for the others the port is 0. The providers
// azure, os and vsphere list every address of an instance, so network, if it is valid, selects
// the addresses that count.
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
