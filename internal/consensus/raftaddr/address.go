package raftaddr

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/coxswain-io/coxswain/internal/network/addr"
	"github.com/coxswain-io/coxswain/internal/network/reach"
)

// bytesMax bounds an address.
const bytesMax = 512

// Valid reports whether peers can dial addr: its host is not a wildcard and its port is not 0.
func Valid(addr string) bool { return CanListen(addr) && !EveryInterface(addr) }

// CanListen reports whether addr is a listen address with a fixed port. The host may be a wildcard.
func CanListen(addr string) bool {
	_, port, err := net.SplitHostPort(addr)
	if err != nil || len(addr) > bytesMax || strings.ContainsFunc(addr, func(r rune) bool { return !unicode.IsPrint(r) || r == ' ' }) {
		return false
	}
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0
}

// EveryInterface reports whether addr's host is empty, 0.0.0.0 or [::]. Such an address can be
// listened on but not dialed by peers.
func EveryInterface(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	ip := net.ParseIP(host)
	return err == nil && (host == "" || ip != nil && ip.IsUnspecified())
}

// Loopback reports whether address is certain to be local. Names other than localhost do not
// qualify, because they may resolve differently later.
func Loopback(address string) bool {
	host, _, err := net.SplitHostPort(Canonical(address))
	return err == nil && addr.IsLoopback(host)
}

// Canonical normalizes addr without resolving it: a lowercase host without a trailing dot, a port
// without leading zeros, and IP addresses in their shortest form.
func Canonical(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	if n, err := strconv.ParseUint(port, 10, 16); err == nil {
		port = strconv.FormatUint(n, 10)
	}
	host = strings.ToLower(host)
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.Unmap().String()
	} else if len(host) > 1 {
		host = strings.TrimSuffix(host, ".")
	}
	return net.JoinHostPort(host, port)
}

// Same reports whether two addresses refer to the same host and port. It resolves host names that
// differ.
func Same(ctx context.Context, a, b string) bool {
	a, b = Canonical(a), Canonical(b)
	if a == b {
		return true
	}
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	if errA != nil || errB != nil || portA != portB {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, reach.LookupTimeout)
	defer cancel()
	ipsA := make(chan []string, 1)
	go func() { ipsA <- lookup(ctx, hostA) }()
	ipsB := lookup(ctx, hostB)
	return slices.ContainsFunc(<-ipsA, func(ip string) bool { return slices.Contains(ipsB, ip) })
}

// lookup returns the IP addresses of host, or nil if it cannot be resolved.
func lookup(ctx context.Context, host string) []string {
	ips, _ := reach.LookupHost(ctx, host)
	return ips
}
