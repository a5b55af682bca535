package preflight

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/internal/network/reach"
)

// dialTimeout is how long another member may take to accept a connection.
const dialTimeout = 2 * time.Second

// Port checks that a server can listen on addr, the value of the named flag.
func Port(ctx context.Context, flag, addr string) Finding {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return New(flag, Problem, "another program listens on %s: stop it, or choose another port", addr)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return New(flag, Problem, "%s is not an address of this machine: use one of its own, or 0.0.0.0", addr)
	case err != nil:
		return New(flag, Problem, "%v", err)
	}
	if err := listener.Close(); err != nil {
		return New(flag, Problem, "%v", err)
	}
	return New(flag, OK, "%s is free", addr)
}

// Members checks that the other servers accept connections on their Raft addresses. A failure is
// only a warning, because they may not be running before the cluster's first start.
func Members(ctx context.Context, members map[uint64]string, self uint64) []Finding {
	ids := slices.Sorted(maps.Keys(members))
	ids = slices.DeleteFunc(ids, func(id uint64) bool { return id == self })
	findings := make([]Finding, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() {
			reach.AwaitNames(ctx, members[id])
			dialer := reach.New(new(net.Dialer).DialContext)
			dialer.Timeout = dialTimeout
			defer dialer.Close()
			c, err := dialer.DialContext(ctx, "tcp", members[id])
			if err == nil {
				err = c.Close()
			}
			if err != nil {
				findings[i] = New("members", Warning, "server %d: %v: is it running, and is this its raft address?", id, err)
				return
			}
			findings[i] = New("members", OK, "server %d accepts connections at %s", id, members[id])
		})
	}
	asking.Wait()
	return findings
}

// Overlaps reports flags whose listen addresses conflict with each other. Checking each port
// separately would not reveal that.
func Overlaps(addrByFlag map[string]string) (findings []Finding) {
	wildcard := func(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }
	flags := slices.Sorted(maps.Keys(addrByFlag))
	for i, flag := range flags {
		host, port, err := net.SplitHostPort(addrByFlag[flag])
		if err != nil || port == "0" {
			continue
		}
		for _, other := range flags[:i] {
			otherHost, otherPort, _ := net.SplitHostPort(addrByFlag[other])
			if port == otherPort && (host == otherHost || wildcard(host) || wildcard(otherHost)) {
				findings = append(findings, New(flag, Problem, "--%s also uses port %s", other, port))
			}
		}
	}
	return findings
}
