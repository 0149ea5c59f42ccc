//go:build e2e

package lab

import (
	"encoding/binary"
	"net/netip"
	"os"
	"slices"
	"time"
)

// Spread puts each of the hosts into a region of its own, with this round trip between any two. Their
// other traffic, such as DNS, is not delayed. Unplug and Plug do not work with them any more.
//
// The kernel may lack netem, so each link is cut, and its frames are relayed. Unlike a relay of TCP
// connections, that also delays the handshake of TCP.
func (l *Lab) Spread(hosts []*Host, roundTrip time.Duration) {
	l.t.Helper()
	for _, h := range hosts {
		l.delay(h, hosts, roundTrip/2)
	}
}

// DelayTowards delays what the senders send to one host. All other traffic stays fast. The limits of Spread apply.
func (l *Lab) DelayTowards(receiver *Host, senders []*Host, delay time.Duration) {
	l.t.Helper()
	for _, h := range senders {
		l.delay(h, []*Host{receiver}, delay)
	}
}

// delay relays a host's link, and delays its frames to the receivers.
func (l *Lab) delay(h *Host, receivers []*Host, delay time.Duration) {
	l.t.Helper()
	var distant []netip.Addr
	for _, receiver := range receivers {
		distant = append(distant, receiver.Addrs()...)
	}
	near := l.tap(h.port + "near")
	far := l.tap(h.port + "far")
	bridge := h.port + "br"
	l.ip(l.hub, "link add "+bridge+" type bridge", "link set "+bridge+" up", "link set "+h.port+" master "+bridge,
		"link set "+near.Name()+" master "+bridge+" up", "link set "+far.Name()+" master br0 up")
	go relay(far, near, nil, 0)
	go relay(near, far, distant, delay)
}

// tap adds a device to the hub whose frames the test reads and writes.
func (l *Lab) tap(name string) (device *os.File) {
	l.t.Helper()
	l.must(l.hub.do(func() (err error) {
		device, err = openTap(name)
		return err
	}))
	l.t.Cleanup(func() { _ = device.Close() }) // that only ends the relay
	return device
}

// delayedFrame is an Ethernet frame on its way.
type delayedFrame struct {
	data []byte
	due  time.Time
}

// maxDelayedFrames is more than a test has in flight on one link.
const maxDelayedFrames = 1 << 14

// relay copies frames until a device is closed. Those for the distant addresses arrive after the delay.
// A frame that cannot be written is lost, as on any link.
func relay(from, to *os.File, distant []netip.Addr, delay time.Duration) {
	delayed := make(chan delayedFrame, maxDelayedFrames)
	defer close(delayed)
	go func() {
		for frame := range delayed {
			<-time.After(time.Until(frame.due))
			_, _ = to.Write(frame.data)
		}
	}()
	buffer := make([]byte, 1<<16)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		if slices.Contains(distant, destination(buffer[:n])) {
			delayed <- delayedFrame{slices.Clone(buffer[:n]), time.Now().Add(delay)}
		} else {
			_, _ = to.Write(buffer[:n])
		}
	}
}

// destination returns the address to which an Ethernet frame goes, or the zero Addr if it has no IP packet.
func destination(frame []byte) netip.Addr {
	const header, ipv4, ipv6 = 14, 0x0800, 0x86dd
	if len(frame) < header+20 {
		return netip.Addr{}
	}
	packet := frame[header:]
	switch kind := binary.BigEndian.Uint16(frame[header-2:]); {
	case kind == ipv4:
		return netip.AddrFrom4([4]byte(packet[16:20]))
	case kind == ipv6 && len(packet) >= 40:
		return netip.AddrFrom16([16]byte(packet[24:40]))
	}
	return netip.Addr{}
}
