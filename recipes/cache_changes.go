package recipes

import (
	"sync"

	"github.com/coxswain-io/coxswain/client"
)

const (
	// changesBuffer is how many changes fit in the channel of [Changes].
	changesBuffer = 16

	// changesWaitingMax limits the cache changes queued for one reader. Beyond this limit,
	// restarting the reader from a Reset is cheaper than delivering every change.
	changesWaitingMax = 4096
)

// ChangeType is the type of a [Change].
type ChangeType uint8

// Change types.
const (
	Reset   ChangeType = iota + 1 // restart from Change.View; earlier changes are skipped
	Created                       // Change.New was created
	Updated                       // the data was set, possibly to the same value
	Deleted                       // Change.Old was deleted
)

// String returns the type in lower case.
func (t ChangeType) String() string {
	switch t {
	case Reset:
		return "reset"
	case Created:
		return "created"
	case Updated:
		return "updated"
	case Deleted:
		return "deleted"
	default:
		return "unknown"
	}
}

// A Change describes one update to a [Cache]. Updates to a parent's NumChildren, Cversion and Pzxid
// are not reported separately. The entries' Data must not be modified.
type Change struct {
	Type ChangeType

	// Zxid identifies the transaction, or a later transaction if a reload discovered the change.
	Zxid client.Zxid

	Old client.Entry // previous state, for Updated and Deleted
	New client.Entry // new state, for Created and Updated

	View View // baseline for subsequent changes, for Reset
}

// pendingChange is a change queued for a reader. It shares its nodes and view with the cache.
type pendingChange struct {
	what     ChangeType
	zxid     client.Zxid
	old, new nodeAt
	view     View
}

func (c *pendingChange) change() Change {
	return Change{Type: c.what, Zxid: c.zxid, Old: c.old.entry(), New: c.new.entry(), View: c.view}
}

// Changes delivers each update of a [Cache] to a single reader, once and in transaction order. It
// runs a goroutine until closed.
type Changes struct {
	cache   *Cache
	out     chan Change
	wake    chan struct{} // signaled when changes are queued or the stream ends
	closing chan struct{} // closed by Close
	running sync.WaitGroup

	// guarded by Cache.mu
	queue  []pendingChange
	ended  bool // no more changes will be queued
	closed bool
	err    error
}

func newChanges(c *Cache) *Changes {
	s := &Changes{
		cache: c, out: make(chan Change, changesBuffer), wake: make(chan struct{}, 1), closing: make(chan struct{}),
	}
	s.running.Go(s.run)
	return s
}

// C returns the channel on which changes are delivered. The first change is a [Reset] carrying the
// baseline view. Readers must also handle later Resets. If more than 4096 changes are waiting for
// the reader, even from a single transaction, they are replaced by one Reset.
//
// [Cache.View] reflects a change before it is delivered. The channel is closed when the stream
// stops, and [Changes.Err] reports why. If the cache fails, queued changes are delivered first.
func (s *Changes) C() <-chan Change { return s.out }

// Err returns nil while the stream is open, [client.ErrClosed] after Close, and otherwise the error
// from [Cache.Err].
func (s *Changes) Err() error {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	return s.err
}

// Close stops the stream, discards its backlog and waits for its goroutine to exit. Changes
// buffered in the channel remain readable.
func (s *Changes) Close() {
	s.cache.mu.Lock()
	delete(s.cache.streams, s)
	s.drop(client.ErrClosed)
	s.cache.mu.Unlock()
	s.running.Wait()
}

// add queues the changes that produced view. On overflow it replaces the queue with a single Reset.
// The caller must hold mu.
func (s *Changes) add(view View, changes []pendingChange, lost bool) {
	if lost || len(s.queue)+len(changes) > changesWaitingMax {
		clear(s.queue)
		s.queue = append(s.queue[:0], pendingChange{what: Reset, zxid: view.zxid, view: view})
	} else {
		s.queue = append(s.queue, changes...)
	}
	signal(s.wake)
}

// end ends the stream after the queued changes. The caller holds mu.
func (s *Changes) end(err error) {
	if !s.ended {
		s.ended, s.err = true, err
		signal(s.wake)
	}
}

// drop ends the stream immediately. The caller must hold mu.
func (s *Changes) drop(err error) {
	s.end(err)
	if !s.closed {
		s.closed = true
		close(s.closing)
	}
}

func (s *Changes) run() {
	defer close(s.out)
	for {
		next, ended := s.next()
		for i := range next {
			select {
			case s.out <- next[i].change():
			case <-s.closing:
				return
			}
		}
		if len(next) > 0 {
			continue
		}
		if ended {
			return
		}
		select {
		case <-s.wake:
		case <-s.closing:
			return
		}
	}
}

// next dequeues a small batch of changes. The rest stay queued so that a Reset can replace them.
func (s *Changes) next() (next []pendingChange, ended bool) {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	n := min(len(s.queue), changesBuffer)
	next = append(next, s.queue[:n]...)
	clear(s.queue[:n])
	s.queue = s.queue[n:]
	if len(s.queue) == 0 {
		s.queue = nil
	}
	return next, s.ended
}
