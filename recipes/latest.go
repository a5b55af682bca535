package recipes

import "sync"

// latest holds the most recent value and a channel that is closed when the value is replaced:
//
//	for {
//		value, changed := l.get()
//		…
//		<-changed
//	}
//
// Each channel is paired with its value, so a slow reader may skip values but never misses the
// newest. The zero latest holds the zero value. It is safe for concurrent use.
type latest[T any] struct {
	mu      sync.Mutex
	value   T
	changed chan struct{} // closed when value is replaced; nil if no reader has asked for it
}

// now returns the value.
func (l *latest[T]) now() T {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.value
}

// get returns the value and the channel that is closed when there is a newer one.
func (l *latest[T]) get() (T, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	return l.value, l.changed
}

// set replaces the value and wakes the readers.
func (l *latest[T]) set(value T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.value = value
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}

// amend replaces the value without waking readers.
func (l *latest[T]) amend(value T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.value = value
}

// end wakes all readers and leaves the channel closed so that none blocks again. It must be called
// only once, after the last value.
func (l *latest[T]) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.changed == nil {
		l.changed = make(chan struct{})
	}
	close(l.changed)
}

// signal does a non-blocking send on wake, which should have capacity 1.
func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
