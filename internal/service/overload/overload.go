package overload

import (
	"fmt"
	"sync/atomic"
)

// Work counts the requests in flight on all connections: those that have arrived and have no
// response yet. It is safe for concurrent use. A nil *Work has no limits.
type Work struct {
	requestsMax, bytesMax atomic.Int64
	requests, bytes       atomic.Int64
}

// NewWork returns a Work with the given limits, which must be positive.
func NewWork(requestsMax, bytesMax int64) *Work {
	w := &Work{}
	w.SetLimits(requestsMax, bytesMax)
	return w
}

// SetLimits replaces the limits, which must be positive.
func (w *Work) SetLimits(requestsMax, bytesMax int64) {
	w.requestsMax.Store(requestsMax)
	w.bytesMax.Store(bytesMax)
}

// Add adds to the counts of requests and bytes in flight. The arguments may be negative.
func (w *Work) Add(requests, bytes int) {
	if w != nil && requests|bytes != 0 {
		w.requests.Add(int64(requests))
		w.bytes.Add(int64(bytes))
	}
}

// InFlight returns the requests in flight, and their bytes.
func (w *Work) InFlight() (requests, bytes int64) {
	if w == nil {
		return 0, 0
	}
	return w.requests.Load(), w.bytes.Load()
}

// OneByOne reports whether the server is so busy that each connection must get its response before
// its next request is accepted. That is the case from half of either limit.
func (w *Work) OneByOne() bool {
	requests, bytes := w.InFlight()
	return w != nil && (requests >= w.requestsMax.Load()/2 || bytes >= w.bytesMax.Load()/2)
}

// ConnectionRefusal returns a message that explains why new connections are rejected, or "" if they
// are accepted.
func (w *Work) ConnectionRefusal() string { return w.over(3) }

// Full returns a message that explains why writes are rejected, or "" if they are accepted.
func (w *Work) Full() string { return w.over(4) }

// over returns a message if the requests or the bytes in flight have reached quarters/4 of their
// limit, and otherwise "".
func (w *Work) over(quarters int64) string {
	if w == nil {
		return ""
	}
	requests, bytes := w.InFlight()
	requestsMax, bytesMax := w.requestsMax.Load(), w.bytesMax.Load()
	switch {
	case requests >= (requestsMax*quarters+3)/4:
		return fmt.Sprintf("the server has %d requests in flight, and its limit is %d (--max-requests-in-flight)", requests, requestsMax)
	case bytes >= (bytesMax*quarters+3)/4:
		return fmt.Sprintf("the server has %d bytes of requests in flight, and its limit is %d (--max-bytes-in-flight)", bytes, bytesMax)
	}
	return ""
}

// Tally counts things by owner, such as connections by address. The zero value of K means no owner,
// and is not counted. A Tally is not safe for concurrent use.
type Tally[K comparable] struct{ by map[K]int }

// Add increments the count of k, unless it has reached the limit most; 0 is no limit. It returns
// the resulting count and whether the limit allowed the addition.
func (t *Tally[K]) Add(k K, most int) (n int, ok bool) {
	var nobody K
	if k == nobody {
		return 0, true
	}
	n = t.by[k]
	if most > 0 && n >= most {
		return n, false
	}
	if t.by == nil {
		t.by = map[K]int{}
	}
	t.by[k] = n + 1
	return n + 1, true
}

// Remove undoes a successful Add of k.
func (t *Tally[K]) Remove(k K) {
	if n := t.by[k]; n > 1 {
		t.by[k] = n - 1
	} else {
		delete(t.by, k)
	}
}

// Count returns the count of k.
func (t *Tally[K]) Count(k K) int { return t.by[k] }

// Most returns the highest count of any owner.
func (t *Tally[K]) Most() (most int) {
	for _, n := range t.by {
		most = max(most, n)
	}
	return most
}
