package etcd

import "runtime"

// fewEvents is the most events that a stream may encode without waiting for its turn. The single
// events that lock waiters need are thus not delayed by large batches.
const fewEvents = 8

// encoders is a semaphore that limits how many watch streams encode large batches of events at
// once. If thousands were runnable, the Raft log's goroutines would wait for a CPU behind all of
// them.
type encoders chan struct{}

func newEncoders() encoders { return make(encoders, max(runtime.GOMAXPROCS(0)/2, 1)) }

// acquire waits until the caller may encode the given number of events. The caller must not block
// before it calls release.
func (e encoders) acquire(events int) (release func()) {
	if events <= fewEvents {
		return func() {}
	}
	e <- struct{}{}
	return func() { <-e }
}
