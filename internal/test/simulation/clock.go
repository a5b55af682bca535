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
	past    []skew        // before from
}

// A skew is an interval in which a clock has gained time, or lost it if by is negative.
type skew struct {
	from, to time.Time
	by       time.Duration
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
	k.past = append(k.past, k.drift())
	k.reading, k.from, k.rate = k.now(), time.Now(), rate
}

// step moves it forward.
func (k *clock) step(by time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.reading += by
	k.past = append(k.past, skew{time.Now(), time.Now(), by})
}

func (k *clock) drift() skew {
	return skew{k.from, time.Now(), time.Duration(float64(time.Since(k.from)) * (k.rate - 1))}
}

// skewSince returns how much the clock has gained since t, and how much it has lost. Servers take a
// leap beyond clockStepMax for a suspension, so it counts as at most the given duration.
func (k *clock) skewSince(t time.Time, suspension time.Duration) (gained, lost time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range append(k.past, k.drift()) {
		if s.to.Before(t) {
			continue
		}
		if s.from.Equal(s.to) && s.by > clockStepMax {
			s.by = min(s.by, suspension)
		}
		if s.from.Before(t) {
			s.by = time.Duration(float64(s.by) * float64(s.to.Sub(t)) / float64(s.to.Sub(s.from)))
		}
		gained += max(s.by, 0)
		lost += max(-s.by, 0)
	}
	return gained, lost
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
