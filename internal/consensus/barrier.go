package consensus

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/coxswain-io/coxswain/internal/consensus/readindex"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// Waiter waits at a read barrier.
type Waiter interface {
	// BarrierDone is called once: with nil when the local state includes everything acknowledged
	// before [Log.Barrier] was called, or with [ErrClosed]. Waiters are called sequentially, in
	// order, and must not block. If last is set, no waiter follows, so the call may take longer.
	BarrierDone(last bool, err error)
}

// barrier serves read barriers in rounds. All waiters that arrived before a round began share it.
//
//	waiting ──▶ round ── query to a majority ── index applied here ──────▶ BarrierDone of each
//	                           │ no clear result                         ▲
//	                           └──────▶ ReadIndex, retried until it succeeds
//
// Package readindex defines the query. Raft's own ReadIndex takes twice as many round trips and
// waits for disks. With a distant majority rounds overlap, but they always finish in order.
type barrier struct {
	*env
	peers      *peers
	offerer    *offerer
	answerRead func() readindex.Answer // this replica's own response

	mu      sync.Mutex
	waiting []Waiter
	closed  bool
	wake    chan struct{} // capacity 1: signaled when a waiter is added

	awaited atomic.Uint64 // index that the machine must reach, or 0
	reached chan struct{} // capacity 1: signaled when the machine may have reached awaited

	asker       *transport.ReadAsker
	overlapping chan round     // rounds that have begun, queued for finish
	unfinished  sync.WaitGroup // counts the rounds sent to overlapping
	// covered is the latest log position known to be applied here because a ReadIndex completed. It
	// is used only by finish.
	covered readindex.Position
}

// round is one query and the waiters that it serves.
type round struct {
	waiters []Waiter
	began   time.Time
	// answers waits for the peers' responses. It is nil if no majority could be queried.
	answers func() map[uint64]readindex.Answer
	own     readindex.Answer
}

// add queues w for the next round.
func (b *barrier) add(w Waiter) {
	b.mu.Lock()
	if b.closed {
		b.mu.Unlock()
		w.BarrierDone(false, ErrClosed)
		return
	}
	b.waiting = append(b.waiting, w)
	b.mu.Unlock()
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// run begins rounds until the log closes.
func (b *barrier) run() {
	var finisher sync.WaitGroup
	defer finisher.Wait()
	defer close(b.overlapping)
	finisher.Go(func() {
		for r := range b.overlapping {
			b.finish(r)
			b.unfinished.Done()
		}
	})
	var spare []Waiter
	for closed := false; !closed; {
		select {
		case <-b.wake:
		case <-b.closing:
			closed = true
		}
		b.mu.Lock()
		r := round{waiters: b.waiting, began: time.Now()}
		b.waiting, spare, b.closed = spare, nil, closed
		b.mu.Unlock()
		if len(r.waiters) == 0 {
			spare = r.waiters
			continue
		}
		var rtt time.Duration
		r.answers, rtt = b.query()
		if r.answers != nil {
			// Compute this replica's own response now. If a leader did so later, the response would
			// include entries that it has offered to followers since (see package offers), and the
			// read would wait another round trip for them to commit.
			r.own = b.answerRead()
		}
		if rtt < overlapRTTMin {
			b.unfinished.Wait()
			b.finish(r)
			spare = r.waiters[:0]
			continue
		}
		b.unfinished.Add(1)
		b.overlapping <- r
		time.Sleep(rtt / roundsPerRTT)
	}
}

// finish waits until the local state is current for r, and calls its waiters.
func (b *barrier) finish(r round) {
	var err error
	at, known := b.confirmedIndex(r)
	covered := at.Term == b.covered.Term && at.Index <= b.covered.Index
	if b.isClosing() {
		err = ErrClosed
	} else if !known || !covered && !b.awaitIndex(at.Index) {
		// A ReadIndex that starts now also serves all rounds begun so far. Finishing them one by
		// one could take a ReadIndex each.
		for range len(b.overlapping) {
			r.waiters = append(r.waiters, (<-b.overlapping).waiters...)
			b.unfinished.Done()
			// The added waiters may need a later index than the awaited one, so reaching that index
			// must not end the ReadIndex early.
			b.awaited.Store(0)
		}
		if err = b.raftReadIndex(); err == nil && known {
			b.covered = at
		}
	}
	b.awaited.Store(0)
	b.stats.barrierWaiters.Add(len(r.waiters))
	if err == nil {
		b.ready.Store(true)
		b.stats.barrier.Add(time.Since(r.began))
	}
	for i, w := range r.waiters {
		w.BarrierDone(i == len(r.waiters)-1, err)
	}
	clear(r.waiters)
}

// noteApplied wakes the barrier if it waits for this index.
func (b *barrier) noteApplied(index uint64) {
	if awaited := b.awaited.Load(); awaited != 0 && index >= awaited {
		select {
		case b.reached <- struct{}{}:
		default:
		}
	}
}

// query sends a read index query to the leader, and to enough voters to form a majority with it and
// this replica. It returns a function that waits for their responses, or nil if no majority can be
// queried, and the longest round-trip time among them.
func (b *barrier) query() (answers func() map[uint64]readindex.Answer, rtt time.Duration) {
	self, leader, voters, asker := b.cfg.ReplicaID, b.leadership.view().leader, b.raft.shardInfo().Replicas, b.asker
	if _, votes := voters[leader]; !votes || !b.ready.Load() {
		return nil, 0
	}
	var ask []uint64
	have := 0
	if _, votes := voters[self]; votes {
		have++
	}
	if leader != self {
		if !asker.Ready(leader, voters[leader]) {
			return nil, 0
		}
		ask, have = append(ask, leader), have+1
	}
	// Ask the nearest voters. Among equally near ones, start after this replica's ID to spread
	// load.
	others := slices.SortedFunc(maps.Keys(voters), func(x, y uint64) int {
		return cmp.Or(cmp.Compare(b.peers.rtt(x)/rttResolution, b.peers.rtt(y)/rttResolution), cmp.Compare(x-self, y-self))
	})
	for _, id := range others {
		if 2*have <= len(voters) && id != self && id != leader && asker.Ready(id, voters[id]) {
			ask, have = append(ask, id), have+1
		}
	}
	if len(ask) == 0 || 2*have <= len(voters) {
		return nil, 0
	}
	for _, id := range ask {
		rtt = max(rtt, b.peers.rtt(id))
	}
	return asker.Start(ask, questionTicks*b.cfg.Tick+2*rtt), rtt
}

// confirmedIndex waits for the responses to r's query, and returns the index that the machine must
// reach. known is false if they do not determine it.
func (b *barrier) confirmedIndex(r round) (at readindex.Position, known bool) {
	if r.answers == nil {
		return at, false
	}
	if answers := r.answers(); answers != nil {
		answers[b.cfg.ReplicaID] = r.own
		at, known = readindex.Confirmed(answers)
	}
	if known {
		b.stats.barrierQuestions.Inc()
	}
	return at, known
}

// awaitIndex reports whether the machine reaches an index before a short timeout. It always times
// out if only Raft's internal entries, such as a leader's no-op, are missing.
func (b *barrier) awaitIndex(index uint64) bool {
	b.awaited.Store(index)
	if b.applied.Load() >= index {
		return true
	}
	late := time.NewTimer(b.pacer.ticks(questionTicks))
	defer late.Stop()
	for b.applied.Load() < index {
		select {
		case <-b.reached:
		case <-late.C:
			return false
		case <-b.closing:
			return false
		}
	}
	return true
}

// raftReadIndex retries Raft's ReadIndex until the local state includes everything that was
// committed at some point during the call. It also returns once the machine reaches b.awaited, if
// that is set. It fails only with ErrClosed.
func (b *barrier) raftReadIndex() error {
	if b.offerer.settle(b.ctx) != nil {
		return ErrClosed
	}
	var late lateReads
	defer late.abandon()
	limit := b.pacer.ticks(barrierTicks)
	for {
		askedIn := b.leadership.view()
		if askedIn.leader == 0 {
			select {
			case <-askedIn.changed:
				limit = b.firstTimeout()
				continue
			case <-late.completed:
				return nil
			case <-b.closing:
				return ErrClosed
			}
		}
		done, err := b.tryReadIndex(askedIn, limit, &late)
		if done || err != nil {
			return err
		}
		if b.leadership.view().same(askedIn) {
			limit = min(2*limit, b.pacer.ticks(barrierTicks)<<retryDoublingsMax)
		} else {
			limit = b.firstTimeout()
		}
	}
}

// firstTimeout returns the timeout for the first ReadIndex under a new leader. It allows for twice
// the time of a commit, because ReadIndex takes two round trips.
func (b *barrier) firstTimeout() time.Duration {
	return barrierRetryTicks*b.cfg.Tick + 2*min(b.pacer.conditions.Load().Round(), b.pacer.electionTimeout())
}

// tryReadIndex starts a ReadIndex and waits up to limit for it or an earlier one to complete. It
// reports whether the local state is now current.
func (b *barrier) tryReadIndex(askedIn *view, limit time.Duration, earlier *lateReads) (bool, error) {
	b.stats.barrierRounds.Inc()
	var outcome chan dragonboat.RequestResult
	lost := b.losses.next()
	request, err := b.raft.readIndex(requestLifetime)
	if err == nil {
		outcome = request.AppliedC()
	} else {
		limit = 2 * retryTicks * b.cfg.Tick
	}
	late := time.NewTimer(limit)
	defer late.Stop()
	select {
	case result := <-outcome:
		request.Release()
		if result.Completed() {
			return true, nil
		}
	case <-earlier.completed:
		return true, nil
	case <-b.reached:
		if awaited := b.awaited.Load(); awaited != 0 && b.applied.Load() >= awaited {
			return true, nil
		}
		earlier.add(outcome)
		return false, nil
	case <-late.C:
		earlier.add(outcome)
		return false, nil
	case <-askedIn.changed:
		earlier.add(outcome)
		return false, nil
	case <-lost:
		earlier.add(outcome)
		return false, nil
	case <-b.closing:
		return false, ErrClosed
	}
	// Raft dropped the request because the leader is not ready or has failed. Pause before the
	// caller retries.
	pause := time.NewTimer(retryTicks * b.cfg.Tick)
	defer pause.Stop()
	select {
	case <-pause.C:
	case <-askedIn.changed:
	case <-b.closing:
		return false, ErrClosed
	}
	return false, nil
}

// lateReads tracks the ReadIndex requests that were still pending when a round retried them. They
// must not be abandoned: on a lagging replica each retry waits for a later index than the one
// before, so an earlier request may be the only one that completes. The zero value is empty.
type lateReads struct {
	completed chan struct{} // capacity 1: one of the requests has completed
	abandoned chan struct{}
}

func (r *lateReads) add(outcome <-chan dragonboat.RequestResult) {
	if r.completed == nil {
		r.completed, r.abandoned = make(chan struct{}, 1), make(chan struct{})
	}
	completed, abandoned := r.completed, r.abandoned
	go func() {
		select {
		case result := <-outcome:
			if result.Completed() {
				trySend(completed, struct{}{})
			}
		case <-abandoned:
		}
	}()
}

func (r *lateReads) abandon() {
	if r.abandoned != nil {
		close(r.abandoned)
	}
}

// onceWaiter is a Waiter that delivers its result on a channel of capacity one.
type onceWaiter chan error

func (w onceWaiter) BarrierDone(_ bool, err error) { w <- err }
