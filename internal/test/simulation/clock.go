package simulation

import (
	"sync"
	"time"
)

// clock implements server.Clock on top of the bubble's time. It can drift, and jump forward as after
// a suspension.
type clock struct {
	mu      sync.Mutex
	from    time.Time     // when rate was set, on the bubble's clock
	reading time.Duration // what it showed then
	rate    float64       // seconds of it in a second
	leaps   []time.Time   // when it was moved forward
}

func newClock() *clock { return &clock{from: time.Now(), rate: 1} }

// Now implements server.Clock.
func (k *clock) Now() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.now()
}

func (k *clock) now() time.Duration {
	return k.reading + time.Duration(float64(time.Since(k.from))*k.rate)
}

// setRate changes how fast it runs.
func (k *clock) setRate(rate float64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.reading, k.from, k.rate = k.now(), time.Now(), rate
}

// step moves it forward.
func (k *clock) step(by time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.reading, k.leaps = k.reading+by, append(k.leaps, time.Now())
}

// Ticker implements server.Clock. A tick that is not taken is skipped.
func (k *clock) Ticker(every time.Duration) (<-chan time.Time, func()) {
	ticks := make(chan time.Time, 1)
	k.mu.Lock()
	defer k.mu.Unlock()
	var over bool
	var timer *time.Timer
	wait := func() time.Duration { return time.Duration(float64(every) / k.rate) }
	timer = time.AfterFunc(wait(), func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		if over {
			return
		}
		select {
		case ticks <- time.Now():
		default:
		}
		timer.Reset(wait())
	})
	return ticks, func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		over = true
		timer.Stop()
	}
}
