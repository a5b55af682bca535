package redirect

import (
	"maps"
	"sync"
	"time"
)

const (
	// Delay is how long a client whose watches do not fit stays connected. It can release its
	// locks meanwhile, and does not reconnect in a tight loop if every server is full.
	Delay = time.Second

	// Period is the longest interval between two rejections of the same failover.
	Period = 30 * time.Second
)

// Tracker remembers the clients whose restored watches have not fit recently. A client that keeps
// coming back has found no other server, and must be told.
type Tracker struct {
	mu        sync.Mutex
	failovers map[any]failover // by session ID or an etcd client's user and address
}

// failover has the times of a client's first and latest rejection.
type failover struct{ first, last time.Time }

// Record notes a rejection. It reports whether that repeats an earlier one, and how long ago the first
// one was.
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
