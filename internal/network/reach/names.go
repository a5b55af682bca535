package reach

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/network/addr"
)

// LookupTimeout limits the time for a lookup. It lets the system resolver wait its default 5 s for
// each of two name servers, and still reach a third.
const LookupTimeout = 12 * time.Second

// lastGood holds the latest successful result of [LookupHost] for each host. A new [Dialer] starts
// from it, so that only a process's first lookup waits for a silent name server.
var lastGood sync.Map

// LookupHost is like [net.LookupHost], but returns as soon as ctx is canceled.
func LookupHost(ctx context.Context, host string) (ips []string, err error) {
	found, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	for _, ip := range found {
		ips = append(ips, ip.String())
	}
	if isDefinite(err) {
		lastGood.Store(host, ips)
	}
	return ips, err
}

// isDefinite reports whether a lookup found addresses, or found that the name has none.
func isDefinite(err error) bool {
	dns, ok := errors.AsType[*net.DNSError](err)
	return err == nil || ok && dns.IsNotFound
}

func lastGoodOf(host string) []string {
	result, _ := lastGood.Load(host)
	ips, _ := result.([]string)
	return ips
}

// AwaitNames waits until an address of one of the servers is known, or their lookups have failed.
// Call it before starting a deadline that is shorter than [LookupTimeout].
func AwaitNames(ctx context.Context, servers ...string) {
	var hosts []string
	for _, server := range servers {
		host, _, isName, _ := split(server)
		if !isName || len(lastGoodOf(host)) > 0 {
			return
		}
		hosts = append(hosts, host)
	}
	ctx, cancel := context.WithTimeout(ctx, LookupTimeout)
	defer cancel()
	var lookups sync.WaitGroup
	for _, host := range hosts {
		lookups.Go(func() {
			if _, err := LookupHost(ctx, host); err == nil {
				cancel()
			}
		})
	}
	lookups.Wait()
}

// name is what a dialer knows about a host name. It is guarded by Dialer.mu.
type name struct {
	known  []string // the last good result
	lookup *lookup  // in progress, or nil
}

// lookup is one call of Dialer.Lookup, shared by all races that need it.
type lookup struct {
	began  time.Time
	cancel context.CancelFunc
	done   chan struct{}
	err    error // set before done is closed
}

// resolve looks up host. If it has an earlier result, it returns that once the lookup has failed or
// run for [HeadStart].
func (d *Dialer) resolve(ctx context.Context, host string) (ips []string, err error) {
	d.mu.Lock()
	n := d.refresh(host)
	l := n.lookup
	var slow <-chan time.Time
	if len(n.known) > 0 {
		slow = time.After(HeadStart - time.Since(l.began))
	}
	d.mu.Unlock()
	select {
	case <-l.done:
		err = l.err
	case <-slow:
	case <-ctx.Done():
		err = &net.DNSError{Err: "no response from the name servers", Name: host, IsTimeout: true, UnwrapErr: ctx.Err()}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return n.known, err
}

// Prefetch looks up server's name in the background, so that a later race has a result to fall
// back on.
func (d *Dialer) Prefetch(server string) {
	if host, _, isName, _ := split(server); isName && d.Lookup != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.refresh(host)
	}
}

// split parses server, and reports whether its host is a name rather than an IP address.
func split(server string) (host, port string, isName bool, err error) {
	if server, err = addr.Parse(server); err != nil {
		return "", "", false, err
	}
	host, port, err = net.SplitHostPort(server)
	_, notIP := netip.ParseAddr(host)
	return host, port, notIP != nil, err
}

// refresh starts a lookup of host unless one is in progress. The caller holds mu.
func (d *Dialer) refresh(host string) *name {
	if d.names == nil {
		d.names = map[string]*name{}
	}
	n := cmp.Or(d.names[host], &name{known: lastGoodOf(host)})
	d.names[host] = n
	if n.lookup != nil {
		return n
	}
	ctx, cancel := context.WithTimeout(context.Background(), LookupTimeout)
	if d.closed {
		cancel()
	}
	l := &lookup{began: time.Now(), cancel: cancel, done: make(chan struct{})}
	n.lookup = l
	go func() {
		defer cancel()
		ips, err := d.Lookup(ctx, host)
		d.mu.Lock()
		defer d.mu.Unlock()
		if isDefinite(err) {
			// Store the result. If the name no longer exists, this forgets its addresses, which may
			// be reassigned to other hosts.
			n.known = ips
		}
		n.lookup, l.err = nil, err
		close(l.done)
	}()
	return n
}

// Resolving reports whether the first lookup of any name is still in progress.
func (d *Dialer) Resolving() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, n := range d.names {
		if n.lookup != nil && len(n.known) == 0 {
			return true
		}
	}
	return false
}

// ForgetNames discards the results of earlier lookups.
func (d *Dialer) ForgetNames() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, n := range d.names {
		n.known = nil
	}
}

// Close cancels the lookups in progress and waits for them. Later lookups fail.
func (d *Dialer) Close() {
	d.mu.Lock()
	d.closed = true
	var pending []*lookup
	for _, n := range d.names {
		if n.lookup != nil {
			n.lookup.cancel()
			pending = append(pending, n.lookup)
		}
	}
	d.mu.Unlock()
	for _, l := range pending {
		<-l.done
	}
}
