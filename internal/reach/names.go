package reach

import (
	"context"
	"errors"
	"net"
	"time"
)

// lookupTimeout lets the system resolver wait its default 5 s for each of two name servers and
// still reach a third.
const lookupTimeout = 12 * time.Second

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
	n := d.names[host]
	if n == nil {
		if n = new(name); d.names == nil {
			d.names = map[string]*name{}
		}
		d.names[host] = n
	}
	if n.lookup == nil {
		d.startLookup(host, n)
	}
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

// startLookup refreshes n in the background. The caller holds mu.
func (d *Dialer) startLookup(host string, n *name) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	l := &lookup{began: time.Now(), cancel: cancel, done: make(chan struct{})}
	n.lookup = l
	d.lookups.Go(func() {
		defer cancel()
		ips, err := d.Lookup(ctx, host)
		d.mu.Lock()
		defer d.mu.Unlock()
		if dns, ok := errors.AsType[*net.DNSError](err); err == nil || ok && dns.IsNotFound {
			n.known = ips // the addresses of a deleted name may be reassigned
		}
		n.lookup, l.err = nil, err
		close(l.done)
	})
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

// Close cancels the lookups in progress and waits for them. No race may be running.
func (d *Dialer) Close() {
	d.mu.Lock()
	for _, n := range d.names {
		if n.lookup != nil {
			n.lookup.cancel()
		}
	}
	d.mu.Unlock()
	d.lookups.Wait()
}
