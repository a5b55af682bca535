package transport

import "sync"

// ioLock is a mutex that may be held while waiting for the network. A goroutine blocked on a
// sync.Mutex stops the clock of a testing/synctest bubble, so the simulated network would never
// deliver the data that the holder is waiting for. The zero value is unlocked.
type ioLock struct {
	mu       sync.Mutex
	released sync.Cond
	held     bool
}

func (l *ioLock) Lock() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.released.L == nil {
		l.released.L = &l.mu
	}
	for l.held {
		l.released.Wait()
	}
	l.held = true
}

func (l *ioLock) Unlock() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = false
	l.released.Signal()
}
