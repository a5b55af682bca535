package port

import "runtime"

// fewEvents is how many events are encoded without waiting, so that lock waiters overtake a burst.
const fewEvents = 8

// encoders limits the watch streams that encode a burst at once. If thousands were runnable, the log's
// goroutines would wait for a core behind all of them.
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
