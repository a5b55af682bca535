package server

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/service/overload"
	"github.com/coxswain-io/coxswain/wire"
)

// pending is a request that awaits its response. Responses are sent in request order.
type pending struct {
	position  uint64 // 1-based position in the connection's queue
	xid       wire.Xid
	bytes     int
	reply     int           // estimated response size; 0 until estimated
	dataBytes int           // for a write, the largest node data that it can produce
	read      *wire.Request // nil for a write or a rejection
	rejection *rejection
	identity  *access.Identity // if not nil, the write replaces the client's identity
	scheduled bool             // the write goes through the scheduler
	form      responseForm
	subject   subject
}

// rejection is the error response to a request or connection that is not served.
type rejection struct {
	code     wire.Code
	detail   string
	numbered bool // a write whose sequence number is consumed through the log
}

// isWrite reports whether the response comes from Apply.
func (p *pending) isWrite() bool {
	return p.read == nil && (p.rejection == nil || p.rejection.numbered)
}

// replays reports whether the response needs the change history.
func (p *pending) replays() bool {
	return p.read != nil && (p.read.Kind == wire.AddWatches || p.read.Kind == wire.Changes || (p.read.Kind == wire.List || p.read.Kind == wire.Find) && p.read.AsOf != 0)
}

// expensive reports whether the response may take milliseconds to build. The state lock is released
// after each such response.
func (p *pending) expensive() bool {
	return p.replays() || p.read != nil && p.read.Kind == wire.MultiRead
}

// bulky reports whether the response to a read may need a large buffer of its own.
func bulky(req *wire.Request) bool {
	switch req.Kind {
	case wire.Children, wire.List, wire.Find, wire.Ephemerals, wire.OwnedBy, wire.Sessions, wire.Namespaces, wire.Usage,
		wire.MultiRead, wire.Outcomes, wire.SetWatches, wire.Changes, wire.Mirrors:
		return true
	}
	return false
}

// queue holds the pending requests of a connection in arrival order.
type queue struct {
	items     []pending
	head      int
	bytes     int    // total size of the queued requests
	next      uint64 // position of the newest request
	reads     int    // number of requests that are not writes
	replays   int    // number of requests that need the change history
	replies   int    // total estimated response bytes
	estimated uint64 // position up to which replies were estimated
	promised  int    // bytes of replies for reads ahead of a write, which Apply must serve
	lastBulky uint64 // position of the newest bulky read

	work *overload.Work // the server-wide total
}

func (q *queue) len() int { return len(q.items) - q.head }

// push appends p and returns its position.
func (q *queue) push(p pending) uint64 {
	q.next++
	p.position = q.next
	if !p.isWrite() {
		q.reads++
	}
	if p.replays() {
		q.replays++
	}
	if p.read != nil && bulky(p.read) {
		q.lastBulky = p.position
	}
	q.bytes += p.bytes
	q.work.Add(1, p.bytes)
	q.items = append(q.items, p)
	return q.next
}

// estimate sets the estimated response size of each queued read that has none yet. The function of
// computes one estimate. Its written argument is the size of the largest node data that a queued
// write can produce.
func (q *queue) estimate(of func(r *wire.Request, written int) int) {
	written := 0
	for i := range q.items[q.head:] {
		written = max(written, q.items[q.head+i].dataBytes)
	}
	for i := len(q.items) - 1; i >= q.head && q.items[i].position > q.estimated; i-- {
		if p := &q.items[i]; p.read != nil {
			p.reply = of(p.read, written)
			q.replies += p.reply
		}
	}
	q.estimated = q.next
}

func (q *queue) hasReadBeforeWrite() bool {
	read := false
	for i := q.head; i < len(q.items); i++ {
		if p := &q.items[i]; p.read != nil {
			read = true
		} else if read && p.isWrite() {
			return true
		}
	}
	return false
}

func (q *queue) front() *pending {
	if q.head == len(q.items) {
		return nil
	}
	return &q.items[q.head]
}

func (q *queue) pop() {
	p := &q.items[q.head]
	q.bytes -= p.bytes
	q.work.Add(-1, -p.bytes)
	q.replies -= p.reply
	q.promised -= min(q.promised, p.reply)
	if !p.isWrite() {
		q.reads--
	}
	if p.replays() {
		q.replays--
	}
	*p = pending{}
	q.head++
	switch {
	case q.head == len(q.items):
		q.items, q.head = q.items[:0], 0
	case q.head >= 1024 && q.head*2 >= len(q.items): // compact a queue that never drains
		n := copy(q.items, q.items[q.head:])
		clear(q.items[n:])
		q.items, q.head = q.items[:n], 0
	}
}

func (q *queue) clear() {
	q.work.Add(-q.len(), -q.bytes)
	*q = queue{next: q.next, estimated: q.next, work: q.work}
}
