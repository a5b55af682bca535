package readindex

import (
	"maps"
	"slices"
	"sync/atomic"
)

// Record holds the state needed to respond to queries. The zero value is correct at startup.
type Record struct {
	led       atomic.Pointer[leadership] // nil if this server has not led since it started
	published atomic.Uint64
}

// leadership is the latest term that this server led. All entries from index first are in that
// term.
type leadership struct{ term, first uint64 }

// Lead records that this server leads term, and that its entries from index first are in that term.
func (r *Record) Lead(term, first uint64) {
	for {
		old := r.led.Load()
		if old != nil && old.term >= term || r.led.CompareAndSwap(old, &leadership{term, first}) {
			return
		}
	}
}

// Led returns the latest term recorded by [Record.Lead] and the index of that term's first entry.
// Both are 0 if this server has not led since startup.
func (r *Record) Led() (term, first uint64) {
	if led := r.led.Load(); led != nil {
		return led.term, led.first
	}
	return 0, 0
}

// Publish records that the log is committed up to index. It must be called before this server
// applies that entry or sends the index to a peer.
func (r *Record) Publish(index uint64) {
	for {
		old := r.published.Load()
		if index <= old || r.published.CompareAndSwap(old, index) {
			return
		}
	}
}

// Answer responds to a query. term returns this server's latest durable term. members returns the
// index of the last applied membership change and the resulting voters.
//
// The order of the reads matters. The term is read again after the index: an entry is applied only
// after its term is durable, so if the index belongs to a later leader's entry, that second read
// shows the newer term. The members are read twice to detect a membership change in between.
func (r *Record) Answer(term func() uint64, members func() (change uint64, voters map[uint64]string)) Answer {
	a := Answer{Term: term()}
	led, first := r.Led()
	if led == 0 || a.Term != led {
		return a // the usual case: another server leads
	}
	change, voters := members()
	index := r.published.Load()
	a.Term = term()
	if now, _ := members(); a.Term != led || index < first || now != change {
		return a
	}
	a.Leads, a.Index, a.Voters = true, index, slices.Sorted(maps.Keys(voters))
	return a
}
