package healthcheck

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Networks is the set of addresses that checks may probe. The zero value is empty.
type Networks struct {
	prefixes []netip.Prefix
	named    []netip.AddrPort
}

// ParseNetworks parses a list such as "10.0.0.0/8,10.0.0.7:7181": networks, and single addresses with a port.
func ParseNetworks(text string) (n Networks, err error) {
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		if prefix, err := netip.ParsePrefix(part); err == nil {
			n.prefixes = append(n.prefixes, prefix.Masked())
		} else if one, err := netip.ParseAddrPort(part); err == nil {
			n.named = append(n.named, one)
		} else {
			return n, fmt.Errorf("%q is neither a network, such as 10.0.0.0/8, nor an address with a port, such as 10.0.0.7:80", part)
		}
	}
	return n, nil
}

// Empty reports whether n contains no addresses.
func (n *Networks) Empty() bool { return len(n.prefixes)+len(n.named) == 0 }

// allow reports whether to may be probed. A port in serverPorts is allowed only if the exact
// address and port are listed.
func (n *Networks) allow(to netip.AddrPort, serverPorts []uint16) bool {
	addr := to.Addr().Unmap().WithZone("")
	if slices.Contains(n.named, netip.AddrPortFrom(addr, to.Port())) {
		return true
	}
	// Reject the server's own ports, and also the unspecified address (0.0.0.0 or ::), because
	// dialing it would reach this machine.
	if addr.IsUnspecified() || slices.Contains(serverPorts, to.Port()) {
		return false
	}
	return slices.ContainsFunc(n.prefixes, func(p netip.Prefix) bool {
		// Link-local addresses, such as a cloud's metadata service, match only a link-local prefix.
		return p.Contains(addr) && (!addr.IsLinkLocalUnicast() || p.Addr().IsLinkLocalUnicast())
	})
}
