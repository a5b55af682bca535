package overload

import (
	"fmt"
	"sync/atomic"
)

// Work is the requests in flight of all connections: those that have arrived and were not answered. Its methods may be called from any
// goroutine, and on nil, which has no limits.
type Work struct {
	requestsMax, bytesMax atomic.Int64
	requests, bytes       atomic.Int64
}

// NewWork returns a Work with its limits, which are above 0.
func NewWork(requestsMax, bytesMax int64) *Work {
	w := &Work{}
	w.SetLimits(requestsMax, bytesMax)
	return w
}

// SetLimits replaces the limits, which are above 0.
func (w *Work) SetLimits(requestsMax, bytesMax int64) {
	w.requestsMax.Store(requestsMax)
	w.bytesMax.Store(bytesMax)
}

// Add counts so many more requests and bytes, or fewer.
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

// OneByOne reports whether a connection must wait for an answer before its next request is accepted.
func (w *Work) OneByOne() bool {
	requests, bytes := w.InFlight()
	return w != nil && (requests >= w.requestsMax.Load()/2 || bytes >= w.bytesMax.Load()/2)
}

// Crowded returns why no new connection is accepted, for people; "" if they are.
func (w *Work) Crowded() string { return w.over(3) }

// Full returns why no writes are accepted, for people; "" if they are.
func (w *Work) Full() string { return w.over(4) }

// over returns which limit is used up to that many quarters, and "" if none is.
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

// Tally counts things by their owner, such as connections by address. The zero value of K is nobody and is not counted. A Tally needs a
// lock.
type Tally[K comparable] struct{ by map[K]int }

// Add counts one more of k, unless that would be more than most; 0 is no limit. It returns how many k has.
func (t *Tally[K]) Add(k K, most int) (n int, ok bool) {
	var nobody K
	if k == nobody {
		return 0, true
	}
	if n = t.by[k]; most > 0 && n >= most {
		return n, false
	}
	if t.by == nil {
		t.by = map[K]int{}
	}
	t.by[k] = n + 1
	return n + 1, true
}

// Remove counts one less of k, which was added.
func (t *Tally[K]) Remove(k K) {
	if n := t.by[k]; n > 1 {
		t.by[k] = n - 1
	} else {
		delete(t.by, k)
	}
}

// Count returns the count of k.
func (t *Tally[K]) Count(k K) int { return t.by[k] }

// Most returns how many the one has who has most.
func (t *Tally[K]) Most() (most int) {
	for _, n := range t.by {
		most = max(most, n)
	}
	return most
}
