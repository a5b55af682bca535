package server

import (
	"bytes"
	"slices"
)

const (
	// Connections share the events of a change that has at least fanOutMin watchers, once their
	// backlog exceeds privateEventBytes. Below that, copying is cheaper.
	fanOutMin         = 8
	privateEventBytes = 1 << 10

	// Beyond burstBytes of output, all events go to blocks, because out grows by copying.
	burstBytes = 256 << 10

	// eventBlockBytes fits an event with the longest path.
	eventBlockBytes = 16 << 10
)

// splice is immutable data that is sent at an offset of conn.out without being copied into it:
// a node's value, or a run of events. A connection with splices never has an empty out.
type splice struct {
	at   int
	data []byte

	block *eventBlock // contains data, unless it is a value
	start int         // of data in block
}

// eventBlock holds encoded events for several connections. It only grows, and is never reallocated.
type eventBlock struct{ events []byte }

// spliceValue sends a node's value at the given offset of out. The caller holds c.mu.
func (c *conn) spliceValue(at int, value []byte) { c.addSplice(splice{at: at, data: value}, value) }

// addSplice appends s, whose data is part of buffer.
func (c *conn) addSplice(s splice, buffer []byte) {
	c.splices = append(c.splices, s)
	c.spliced += len(s.data)
	c.holder.Pin(buffer)
}

// extend appends event to s if its block continues with the same bytes, or has space for them.
func (s *splice) extend(event []byte) bool {
	b, end := s.block, s.start+len(s.data)
	if b == nil {
		return false
	}
	if end == len(b.events) && len(event) <= cap(b.events)-end {
		b.events = append(b.events, event...)
	} else if !bytes.HasPrefix(b.events[end:], event) {
		return false
	}
	s.data = b.events[s.start : end+len(event)]
	return true
}

// sharedEvents lets connections that receive the same events store them once. It maps the
// encodings of recent events to the blocks that begin with them. Sharing depends only on the
// bytes, so it cannot affect what a client may see.
type sharedEvents map[string]*eventBlock

// share moves the event at c.out[mark:] to a block. The caller holds c.mu, and either the state lock
// exclusively or both it and backlog.mu.
func (shared sharedEvents) share(c *conn, mark int) {
	event := c.out[mark:]
	if mark+c.spliced < privateEventBytes || len(event) == 0 || len(event) > eventBlockBytes {
		return
	}
	if n := len(c.splices); n > 0 {
		last := &c.splices[n-1]
		if last.at > mark { // the event has a shared value
			return
		}
		if last.at == mark && last.extend(event) {
			c.out, c.spliced = c.out[:mark], c.spliced+len(event)
			return
		}
	}
	next := afterLastRun(c.splices)
	if !next.extend(event) {
		b := shared[string(event)]
		if b == nil {
			b = &eventBlock{append(make([]byte, 0, eventBlockBytes), event...)}
			shared[string(event)] = b
		}
		next = splice{data: b.events[:len(event)], block: b}
	}
	next.at, c.out = mark, c.out[:mark]
	c.addSplice(next, next.block.events[:eventBlockBytes])
}

// afterLastRun returns an empty splice that continues the last run of events in its block, if there
// is one. Otherwise each event that follows other output would take a block.
func afterLastRun(splices []splice) splice {
	for _, s := range slices.Backward(splices) {
		if s.block != nil {
			return splice{block: s.block, start: s.start + len(s.data)}
		}
	}
	return splice{}
}

// pieces returns out with its splices, in sending order.
func pieces(out []byte, splices []splice) (all [][]byte) {
	all, from := make([][]byte, 0, 2*len(splices)+1), 0
	for _, s := range splices {
		if s.at > from {
			all = append(all, out[from:s.at])
		}
		all, from = append(all, s.data), s.at
	}
	if from < len(out) {
		all = append(all, out[from:])
	}
	return all
}

// cutPieces splits all, which it modifies, after n bytes.
func cutPieces(all [][]byte, n int) (first, rest [][]byte) {
	for i, piece := range all {
		if len(piece) > n {
			all[i] = piece[n:]
			return append(all[:i:i], piece[:n]), all[i:]
		}
		if n -= len(piece); n == 0 {
			return all[:i+1], all[i+1:]
		}
	}
	return all, nil
}
