package reach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"
)

// HeadStart is how long an attempt runs alone before the next one starts, as RFC 8305 recommends.
const HeadStart = 250 * time.Millisecond

// ErrOvertaken is the error for a connection attempt that was still pending when a later attempt
// succeeded. It counts as a timeout.
var ErrOvertaken = fmt.Errorf("another address responded first: %w", context.DeadlineExceeded)

// DialFunc opens a connection, as [net.Dialer.DialContext] does.
type DialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// A Dialer connects to the first of several addresses that responds; see [Race]. Between calls it
// remembers the results of lookups, and which addresses have failed.
type Dialer struct {
	// Dial connects to one address.
	Dial DialFunc
	// Lookup resolves a host name. If it is nil, Dial receives servers as they were written.
	Lookup func(ctx context.Context, host string) ([]string, error)
	// Timeout limits each call of Dial and each wait for a lookup. Zero means no limit.
	Timeout time.Duration

	mu       sync.Mutex
	closed   bool
	names    map[string]*name
	failedAt map[string]uint64 // per address, the value of failures when it last failed
	failures uint64
}

// New returns a dialer that resolves names with [LookupHost] and connects with dial.
func New(dial DialFunc) *Dialer { return &Dialer{Dial: dial, Lookup: LookupHost} }

// A Target is one address of a server.
type Target struct {
	Server   string // HOST:PORT, as configured
	Index    int    // identifies the server to the caller
	Addr     string // empty until Server is resolved
	Siblings int    // number of addresses that Server resolved to
}

// A Race describes one attempt to reach any of several servers.
type Race struct {
	// Targets are started in order. One without an Addr stands for all addresses of its server.
	Targets   []Target
	HeadStart time.Duration
	// Greet, if set, runs a handshake on each new connection, which wins the race only if Greet
	// succeeds. The connection is closed if another one wins first.
	Greet func(net.Conn, Target) error
	// Failed, if set, is called on the goroutine of [Dialer.Run] for each failed lookup or address.
	Failed func(Target, error)
}

// outcome is the result of resolving or dialing a target.
type outcome struct {
	Target
	conn     net.Conn
	took     time.Duration // time taken to dial conn
	resolved []Target
	err      error
}

// Run returns the first connection that succeeds, with its target and the time that dialing it
// took. It returns nil if all attempts fail or ctx is done.
func (d *Dialer) Run(ctx context.Context, r Race) (net.Conn, Target, time.Duration) {
	ctx, cancel := context.WithCancel(ctx)
	outcomes := make(chan outcome)
	var started, pending []Target
	defer func() {
		cancel()
		for range pending {
			if late := <-outcomes; late.conn != nil {
				_ = late.conn.Close()
			}
		}
	}()
	fail := func(t Target, err error) {
		d.Demote(t.Addr)
		if r.Failed != nil {
			r.Failed(t, err)
		}
	}
	next := time.NewTimer(r.HeadStart)
	defer next.Stop()
	due := true // whether the next attempt may start: the last has ended or had its head start
	for queue := slices.Clone(r.Targets); len(queue)+len(pending) > 0 && ctx.Err() == nil; {
		if due && len(queue) > 0 {
			t := queue[0]
			queue = queue[1:]
			if slices.Contains(started, t) {
				continue
			}
			started, pending = append(started, t), append(pending, t)
			go func() { outcomes <- d.attempt(ctx, t, r.Greet) }()
			next.Reset(r.HeadStart)
			due = false
		}
		select {
		case <-next.C:
			due = true
		case <-ctx.Done():
		case o := <-outcomes:
			i := slices.Index(pending, o.Target)
			pending = slices.Delete(pending, i, i+1)
			if o.conn != nil {
				for _, t := range pending[:i] {
					fail(t, &net.OpError{Op: "dial", Net: "tcp", Err: ErrOvertaken})
				}
				return o.conn, o.Target, o.took
			}
			if o.err != nil && ctx.Err() == nil {
				fail(o.Target, o.err)
			}
			queue = append(o.resolved, queue...)
			due = due || o.Target == started[len(started)-1] || len(o.resolved) > 0
		}
	}
	return nil, Target{}, 0
}

// DialContext is like [net.Dialer.DialContext] for TCP. It races the addresses of one server.
func (d *Dialer) DialContext(ctx context.Context, _, server string) (net.Conn, error) {
	var first error
	conn, _, _ := d.Run(ctx, Race{
		Targets: []Target{{Server: server}}, HeadStart: HeadStart,
		Failed: func(_ Target, err error) { first = cmp.Or(first, err) },
	})
	if conn != nil {
		return conn, nil
	}
	return nil, cmp.Or[error](first, &net.OpError{Op: "dial", Net: "tcp", Err: fmt.Errorf("%s: %w", server, ctx.Err())})
}

func (d *Dialer) attempt(ctx context.Context, t Target, greet func(net.Conn, Target) error) outcome {
	if d.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d.Timeout)
		defer cancel()
	}
	if t.Addr == "" && t.Siblings == 0 {
		addrs, err := d.Addresses(ctx, t.Server)
		o := outcome{Target: t, err: err}
		for _, a := range addrs {
			o.resolved = append(o.resolved, Target{t.Server, t.Index, a, len(addrs)})
		}
		return o
	}
	began := time.Now()
	conn, err := d.Dial(ctx, "tcp", t.Addr)
	took := time.Since(began)
	if err != nil {
		return outcome{Target: t, err: err}
	}
	if greet != nil {
		stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
		err = greet(conn, t)
		if !stop() {
			err = ctx.Err()
		}
		if err != nil {
			_ = conn.Close()
			return outcome{Target: t, err: err}
		}
	}
	return outcome{Target: t, conn: conn, took: took}
}

// Addresses returns the addresses of server in random order, except that those that failed come
// last, the most recent failure at the end. If the lookup fails, it returns the error along with
// the last known addresses.
func (d *Dialer) Addresses(ctx context.Context, server string) ([]string, error) {
	if d.Lookup == nil {
		return []string{server}, nil
	}
	host, port, isName, err := split(server)
	if err != nil {
		return nil, err
	} else if !isName {
		return []string{net.JoinHostPort(host, port)}, nil
	}
	ips, err := d.resolve(ctx, host)
	if len(ips) == 0 && err == nil {
		err = errors.New("lookup " + host + ": no addresses")
	}
	if err != nil {
		err = &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	addrs := make([]string, len(ips))
	for i, j := range rand.Perm(len(ips)) {
		addrs[i] = net.JoinHostPort(ips[j], port)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	slices.SortStableFunc(addrs, func(a, b string) int { return cmp.Compare(d.failedAt[a], d.failedAt[b]) })
	return addrs, err
}

// failedMax bounds the number of failed addresses that a dialer remembers.
const failedMax = 256

// Demote records that address failed, which moves it behind the other addresses of its name.
func (d *Dialer) Demote(address string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failedAt == nil || len(d.failedAt) >= failedMax {
		d.failedAt = map[string]uint64{}
	}
	d.failures++
	d.failedAt[address] = d.failures
}
