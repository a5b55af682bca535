package server

import (
	"sync"
	"time"
)

const (
	// turnsTimeMax limits how long the scheduler keeps starting turns without releasing the state
	// lock.
	turnsTimeMax = 50 * time.Millisecond

	// urgentRunMax is how many consecutive urgent turns may run while a bulk turn is waiting.
	urgentRunMax = 8
)

// A turn is a short task that reads the state on behalf of one watcher.
type turn func(*store)

// turnClass selects the queue of a turn.
type turnClass int

const (
	// urgentTurn is for an etcd watch stream that is not far behind, and for a connection that has
	// responses waiting behind its postponed events.
	urgentTurn turnClass = iota
	bulkTurn

	turnClasses
)

// turnScheduler runs turns one at a time under the shared state lock. One transaction can wake
// thousands of watchers. If they all took the lock concurrently, the next Apply would have to wait
// for every one of them.
type turnScheduler struct {
	read func(func(*store))

	mu        sync.Mutex // a leaf in the lock order
	queues    [turnClasses][]turn
	urgentRun int  // urgent turns since the last bulk turn
	running   bool // a goroutine is serving the queues
}

// add queues t. It never blocks and may be called with any locks held.
func (s *turnScheduler) add(class turnClass, t turn) {
	first := s.enqueue(class, t)
	if first {
		go s.run()
	}
}

// do queues t and waits until it has run. t may run on another goroutine. The caller holds no lock.
func (s *turnScheduler) do(class turnClass, t turn) {
	done := make(chan struct{})
	first := s.enqueue(class, func(st *store) {
		t(st)
		close(done)
	})
	if first {
		more := s.serve() // serving inline saves two goroutine switches when uncontended
		if more {
			go s.run()
		}
	}
	<-done
}

// enqueue queues t. It returns true if no goroutine was serving the queues, in which case the
// caller must serve them.
func (s *turnScheduler) enqueue(class turnClass, t turn) (first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queues[class] = append(s.queues[class], t)
	first = !s.running
	s.running = true
	return first
}

func (s *turnScheduler) run() {
	for s.serve() {
	}
}

// serve takes the state lock once, runs turns, and reports whether it must be called again.
//
// Under write load, a reader gets the lock only once per Apply. If each turn took the lock
// separately, a thousand turns would wait for a thousand Applies. serve therefore keeps running
// turns for as long as it waited for the lock, up to turnsTimeMax.
func (s *turnScheduler) serve() (more bool) {
	began := time.Now()
	s.read(func(st *store) {
		end := time.Now().Add(min(time.Since(began), turnsTimeMax))
		for s.runNext(st) && time.Now().Before(end) {
		}
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = len(s.queues[urgentTurn])+len(s.queues[bulkTurn]) > 0
	return s.running
}

// runNext runs the next turn, and reports whether there was one. The caller holds the state lock.
func (s *turnScheduler) runNext(st *store) bool {
	t := s.dequeue()
	if t != nil {
		t(st)
	}
	return t != nil
}

func (s *turnScheduler) dequeue() turn {
	s.mu.Lock()
	defer s.mu.Unlock()
	urgent, bulk := &s.queues[urgentTurn], &s.queues[bulkTurn]
	queue := urgent
	s.urgentRun++
	if len(*bulk) > 0 && (len(*urgent) == 0 || s.urgentRun > urgentRunMax) {
		queue, s.urgentRun = bulk, 0
	}
	if len(*queue) == 0 {
		return nil
	}
	t := (*queue)[0]
	(*queue)[0] = nil
	*queue = (*queue)[1:]
	return t
}
