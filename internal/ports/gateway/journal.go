package gateway

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/wire"
)

// These limits bound the entries that a journal keeps for a slow follower. It drops unread entries
// only when both their count and their size exceed the limits. journalBytesRoomy applies while the
// namespace has plenty of memory for responses, and the Tight limits apply while that memory is
// exhausted.
const (
	journalBytesRoomy                      = 64 << 20
	journalEntries, journalBytes           = 16, 4 << 20
	journalEntriesTight, journalBytesTight = 2, 1 << 20

	eventBytes = 128 // estimated size of a [wire.Event] with a typical path
)

// A journal is the source of a [feed] whose followers (event streams) need every change. It holds
// the encoded transactions that some follower has not read yet. A follower that falls too far
// behind misses the oldest ones.
type journal struct {
	holder  *budget.Holder
	stop    context.CancelFunc
	running sync.WaitGroup

	mu        sync.Mutex
	entries   []*entry
	first     uint64      // position of entries[0]
	floor     client.Zxid // entries holds every transaction received after this zxid
	events    int         // total events in entries
	bytes     int         // total data size of entries
	followers int
	grown     chan struct{} // closed and replaced when an entry is added or err is set
	err       error
}

// An entry is one transaction in a journal. An entry without data only tells followers that there
// were no further changes up to and including zxid.
type entry struct {
	zxid   client.Zxid
	data   []byte       // one line of JSON per event
	events []wire.Event // each event's type and absolute path; nil unless they are node changes

	unread int // number of followers that have not read it; guarded by journal.mu
}

// cursor is a follower's position in a journal.
type cursor struct {
	next uint64
	zxid client.Zxid // the follower has received every transaction up to and including this one
}

// openJournal starts a journal of the transactions after c.zxid, with c as its first follower. A
// goroutine calls next for each entry until next fails, and then calls done. next may return a nil
// entry if there is nothing to add.
func openJournal(c *cursor, holder *budget.Holder, next func(context.Context) (*entry, error), done func()) *journal {
	ctx, stop := context.WithCancel(context.Background())
	j := &journal{holder: holder, stop: stop, floor: c.zxid, grown: make(chan struct{})}
	j.attach(c, false)
	j.running.Go(func() {
		defer done()
		for err := error(nil); err == nil; {
			var e *entry
			if e, err = next(ctx); e != nil || err != nil {
				j.add(e, err)
			}
		}
	})
	return j
}

func (j *journal) close() {
	j.stop()
	j.running.Wait()
}

// add appends e, or ends the journal with err.
func (j *journal) add(e *entry, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.err = err
	if err == nil {
		if len(e.data) > 0 {
			j.holder.Pin(e.data)
		}
		e.unread, j.entries = j.followers, append(j.entries, e)
		j.events, j.bytes = j.events+len(e.events), j.bytes+len(e.data)
		j.trim()
	}
	close(j.grown)
	j.grown = make(chan struct{})
}

// trim drops the entries that are no longer needed or exceed the limits. The caller holds mu.
func (j *journal) trim() {
	entriesMax, bytesMax := journalEntries, journalBytes
	if j.holder.Roomy() {
		bytesMax = journalBytesRoomy
	} else if !j.holder.Fits(budget.Output, 0) {
		entriesMax, bytesMax = journalEntriesTight, journalBytesTight
	}
	for len(j.entries) > 0 && (j.entries[0].unread == 0 || len(j.entries) > entriesMax && j.bytes+j.events*eventBytes > bytesMax) {
		e := j.entries[0]
		if len(e.data) > 0 {
			j.holder.Unpin(e.data)
		}
		j.entries[0], j.entries = nil, j.entries[1:]
		j.first, j.floor = j.first+1, e.zxid
		j.events, j.bytes = j.events-len(e.events), j.bytes-len(e.data)
	}
	j.holder.Set(budget.Output, j.events*eventBytes)
}

// covers reports whether j is still running and holds every transaction received after zxid.
func (j *journal) covers(zxid client.Zxid) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.err == nil && j.floor <= zxid
}

// attach adds a follower at c and reports whether it succeeded. It fails if j has ended or no
// longer holds the transactions after c.zxid. In the latter case, if mayAdvance is set, the
// follower starts at j's oldest position instead.
func (j *journal) attach(c *cursor, mayAdvance bool) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.err != nil || j.floor > c.zxid && !mayAdvance {
		return false
	}
	c.next, c.zxid = j.first, max(c.zxid, j.floor)
	j.followers++
	for _, e := range j.entries {
		e.unread++
	}
	return true
}

func (j *journal) detach(c *cursor) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.followers--
	for _, e := range j.entries[max(c.next, j.first)-j.first:] {
		e.unread--
	}
	j.trim()
}

// take returns the follower's next entry. If missed is set, transactions were dropped before the
// follower read them, and the entry holds only the zxid of the last one. If there is no entry yet,
// take returns a channel to wait on, and the journal's error if it has ended. The caller must
// advance c.zxid.
func (j *journal) take(c *cursor) (_ *entry, missed bool, grown <-chan struct{}, _ error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if c.next < j.first {
		c.next = j.first
		if j.floor > c.zxid {
			return &entry{zxid: j.floor}, true, nil, nil
		}
	}
	defer j.trim()
	for _, e := range j.entries[c.next-j.first:] {
		c.next++
		e.unread--
		if e.zxid > c.zxid {
			return e, false, nil, nil
		}
	}
	return nil, false, j.grown, j.err
}

// A journalReader is a stream's cursor in a journal, with the callbacks specific to its resource.
type journalReader struct {
	cursor
	skipUnreadable bool // omit the events that are not visible, instead of reporting a gap
	// visible returns which events of e the follower may see, or nil if it may see all. known is
	// false if that cannot be determined, in which case e is reported to the client as missed.
	visible func(*seat, *entry) (visible []bool, known bool, err error)
	// missed tells the client that the transactions in (zxid, to] were lost, and advances zxid to
	// at least to.
	missed func(to client.Zxid) error
	// idle adds a keep-alive to an idle stream.
	idle func(*stream)
}

// streamJournal sends j's entries to the client until the stream ends. from must be attached to j,
// and is detached on return.
func (r *request) streamJournal(j *journal, seat *seat, from *journalReader) error {
	defer j.detach(&from.cursor)
	s := r.stream()
	silent := time.NewTicker(streamAlive)
	defer silent.Stop()
	for r.ctx.Err() == nil {
		e, missed, grown, err := j.take(&from.cursor)
		if e != nil {
			if err := from.send(s, seat, e, missed); err != nil {
				return err
			}
			continue
		}
		if !s.flush() || err != nil {
			return err
		}
		if oldest := seat.oldest().(*journal); oldest != j && oldest.covers(from.zxid) {
			return errRejoin
		}
		select {
		case <-grown:
		case <-silent.C:
			from.idle(s)
		case <-r.ctx.Done():
		}
	}
	return nil
}

// send adds the events of e that the follower may see to s. Only the last event gets an ID, so a
// client that reconnects after receiving part of a transaction gets all of it again.
func (from *journalReader) send(s *stream, seat *seat, e *entry, missed bool) error {
	if seat.filtered && (missed || len(e.events) > 0 && e.events[0].Type == wire.EventGap) {
		// Events were missed, possibly because of changes that this follower may not see. Return
		// ErrNoAuth so that the stream falls back on the follower's own client, which does not
		// receive such changes.
		return client.ErrNoAuth
	}
	if missed {
		return from.missed(e.zxid)
	}
	if len(e.data) > 0 {
		visible, known, err := from.visible(seat, e)
		if err != nil {
			return err
		}
		if !known {
			return from.missed(e.zxid)
		}
		if !from.skipUnreadable && slices.Contains(visible, false) {
			// Fall back on the follower's own client, for which the server decides whether the
			// follower may learn of the change through a gap.
			return client.ErrNoAuth
		}
		seat.filtered = seat.filtered || slices.Contains(visible, false)
		last, i := max(len(e.events), 1)-1, -1
		for visible != nil && last >= 0 && !visible[last] {
			last--
		}
		defer s.share(e.data)()
		for line := range bytes.Lines(e.data) {
			i++
			if visible != nil && !visible[i] {
				continue
			}
			name, id := "", client.Zxid(0)
			if e.events != nil && e.events[i].Type == wire.EventGap {
				name = gapEvent
			}
			if i == last {
				id = e.zxid
			}
			s.addEncoded(name, id, line)
		}
	}
	from.zxid = e.zxid
	return s.err
}
