package reach

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"
)

// nameServersMax is the number of name servers that resolv.conf can list.
const nameServersMax = 3

// LookupHost is like [net.LookupHost], but is not delayed by an unresponsive name server, for which
// the system resolver waits five seconds per query. If the system resolver is slow, LookupHost also
// queries each name server separately. Errors from those extra queries are ignored, so the lookup
// fails only if the system resolver does.
func LookupHost(ctx context.Context, host string) ([]string, error) {
	return lookupHost(ctx, net.DefaultResolver, host)
}

func lookupHost(ctx context.Context, system *net.Resolver, host string) ([]string, error) {
	var queries sync.WaitGroup
	defer queries.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		ips []string
		err error
	}
	results := make(chan result, 1+nameServersMax)
	query := func(r *net.Resolver) {
		// Use LookupIPAddr because, unlike LookupHost, it returns as soon as ctx is canceled.
		found, err := r.LookupIPAddr(ctx, host)
		if err != nil && r != system {
			return
		}
		var ips []string
		for _, ip := range found {
			ips = append(ips, ip.String())
		}
		results <- result{ips, err}
	}
	queries.Go(func() { query(system) })
	for slow := time.After(HeadStart); ; {
		select {
		case r := <-results:
			return r.ips, r.err
		case <-slow:
			servers := &nameServers{dial: system.Dial}
			if servers.dial == nil {
				servers.dial = new(net.Dialer).DialContext
			}
			for i := range nameServersMax {
				queries.Go(func() { query(servers.only(i)) })
			}
		}
	}
}

// nameServers numbers the system's name servers in the order in which resolvers dial them. Package
// net offers no other way to list them.
type nameServers struct {
	dial DialFunc
	mu   sync.Mutex
	seen []string
}

var errSkipped = errors.New("name server skipped")

// only returns a resolver with the system's configuration that skips all name servers but the ith.
func (s *nameServers) only(i int) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, server string) (net.Conn, error) {
		s.mu.Lock()
		if !slices.Contains(s.seen, server) {
			s.seen = append(s.seen, server)
		}
		chosen := slices.Index(s.seen, server) == i
		s.mu.Unlock()
		if !chosen {
			return nil, errSkipped
		}
		return s.dial(ctx, network, server)
	}}
}
