package redirect

import (
	"maps"
	"sync"
	"time"
)

const (
	// Delay is how long a client stays connected after its watches were rejected for lack of
	// memory. The client can release its locks meanwhile, and does not reconnect in a tight loop if
	// every server is full.
	Delay = time.Second

	// Period is the longest interval between two rejections that count as the same failover.
	Period = 30 * time.Second
)

// A Tracker remembers the clients whose restored watches were recently rejected for lack of memory.
// A client that keeps reconnecting has found no other server, and must receive an error.
type Tracker struct {
	mu        sync.Mutex
	failovers map[any]failover // keyed by session ID, or by an etcd client's user and address
}

// failover has the times of a client's first and latest rejection.
type failover struct{ first, last time.Time }

// Record records a rejection of client. It reports whether the client was also rejected within the
// last Period, and the time since the first rejection in that series.
func (r *Tracker) Record(client any) (repeated bool, age time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	ended := func(_ any, f failover) bool { return now.Sub(f.last) >= Period }
	f := r.failovers[client]
	repeated = !ended(client, f)
	if !repeated {
		maps.DeleteFunc(r.failovers, ended)
		f.first = now
	}
	if r.failovers == nil {
		r.failovers = map[any]failover{}
	}
	r.failovers[client] = failover{f.first, now}
	return repeated, now.Sub(f.first)
}
