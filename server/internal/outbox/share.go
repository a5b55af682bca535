package outbox

import (
	"bytes"
	"slices"

	"github.com/coxswain-io/coxswain/internal/budget"
)

const (
	// Below privateEventBytes of output, copying is cheaper than sharing.
	privateEventBytes = 1 << 10

	// eventBlockBytes fits an event with the longest path.
	eventBlockBytes = 16 << 10
)

// eventBlock holds encoded events for several connections. It only grows, and is never reallocated.
type eventBlock struct{ events []byte }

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

// Shared lets connections that receive the same events store them once. It maps the
// encodings of recent events to the blocks that begin with them. Sharing depends only on the
// bytes, so it cannot affect what a client may see.
type Shared map[string]*eventBlock

// share moves the event at f.data[mark:] to a block.
func (shared Shared) share(f *Frames, mark int, holder *budget.Holder) {
	event := f.data[mark:]
	if mark+f.spliced < privateEventBytes || len(event) == 0 || len(event) > eventBlockBytes {
		return
	}
	if n := len(f.splices); n > 0 {
		last := &f.splices[n-1]
		if last.at > mark { // the event has a shared value
			return
		}
		if last.at == mark && last.extend(event) {
			f.data, f.spliced = f.data[:mark], f.spliced+len(event)
			return
		}
	}
	next := afterLastRun(f.splices)
	if !next.extend(event) {
		b := shared[string(event)]
		if b == nil {
			b = &eventBlock{append(make([]byte, 0, eventBlockBytes), event...)}
			shared[string(event)] = b
		}
		next = splice{data: b.events[:len(event)], block: b}
	}
	next.at, f.data = mark, f.data[:mark]
	f.splices = append(f.splices, next)
	f.spliced += len(next.data)
	holder.Pin(next.block.events[:eventBlockBytes])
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
