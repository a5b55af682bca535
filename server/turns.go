package server

import "time"

// turnsTimeMax is the longest that a [turnQueue] starts new turns without releasing the state lock.
const turnsTimeMax = 50 * time.Millisecond

// A readFunc calls its argument under the shared state lock.
type readFunc func(func(*store))

// A turnQueue lets its callers read the state one at a time, in order. One transaction can wake thousands
// of watchers, and Apply waits for all that hold the state lock.
type turnQueue struct {
	serving chan struct{}     // capacity 1: a caller is taking its turn, and then those of others
	waiting chan func(*store) // unbuffered
}

func newTurnQueue() turnQueue {
	return turnQueue{serving: make(chan struct{}, 1), waiting: make(chan func(*store))}
}

// do is like read(f), but may call f on another goroutine. The caller holds no lock.
//
// A busy log admits readers only once per Apply, so a thousand separate turns would wait for a thousand
// Applies. The first caller therefore keeps the lock for the others, for as long as it waited for it.
func (q turnQueue) do(read readFunc, f func(*store)) {
	done := make(chan struct{})
	turn := func(st *store) {
		f(st)
		close(done)
	}
	select {
	case q.waiting <- turn:
		<-done
		return
	case q.serving <- struct{}{}:
	}
	defer func() { <-q.serving }()
	began := time.Now()
	read(func(st *store) {
		end := time.Now().Add(min(time.Since(began), turnsTimeMax))
		f(st)
		for time.Now().Before(end) {
			select {
			case other := <-q.waiting:
				other(st)
			default:
				return
			}
		}
	})
}
