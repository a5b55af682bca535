package duty

import (
	"fmt"
	"sync"
	"time"
)

const (
	// StallLimit is the time allowed for a few small file operations. It is far above what a busy
	// disk needs.
	StallLimit = 10 * time.Second

	// syncRateMin is the throughput of the slowest disk that counts as working, in bytes per second.
	syncRateMin = 1 << 20
)

// SyncTime returns the additional time to allow for syncing a large file, which shows no progress
// until it is complete.
func SyncTime(bytes uint64) time.Duration { return time.Duration(bytes/syncRateMin) * time.Second }

// A Duty tracks the health of a recurring task. It counts as failing from the moment that an
// attempt returns an error or stalls, until an attempt succeeds. Its methods are safe for
// concurrent use, but it times only one attempt at a time.
type Duty struct {
	report func(error)

	mu       sync.Mutex
	watchdog *time.Timer // nil between attempts
	limit    time.Duration
	failing  bool
}

// New returns a duty that calls report with each failure, and with nil when it recovers. The calls
// do not overlap, and must not use the duty.
func New(report func(error)) *Duty { return &Duty{report: report} }

// Run calls attempt and returns its error. The attempt is reported as stalled unless it returns or
// calls [Duty.Progress] within limit.
func (d *Duty) Run(limit time.Duration, attempt func() error) error {
	d.begin(limit)
	err := attempt()
	d.Finish(err)
	return err
}

func (d *Duty) begin(limit time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var watchdog *time.Timer
	watchdog = time.AfterFunc(limit, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		// Report a stall only if this timer is still the current one. Otherwise the attempt has
		// just finished.
		if d.watchdog == watchdog {
			d.failing = true
			d.report(fmt.Errorf("no progress for %v; the file system may be hanging", limit))
		}
	})
	d.watchdog, d.limit = watchdog, limit
}

// Progress restarts the timeout of the running attempt, if any, allowing its limit plus extra for
// the next step.
func (d *Duty) Progress(extra time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.watchdog != nil {
		d.watchdog.Reset(d.limit + extra)
	}
}

// Finish records the result of an attempt. Call it directly, instead of Run, for an attempt that
// cannot stall.
func (d *Duty) Finish(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.watchdog != nil {
		d.watchdog.Stop()
		d.watchdog = nil
	}
	if err != nil || d.failing {
		d.report(err)
	}
	d.failing = err != nil
}

// Background starts a goroutine that calls work after each trigger. Triggers never block, and are
// coalesced while work runs. stop waits for the goroutine to exit; trigger must not be called
// afterwards.
func Background(work func()) (trigger, stop func()) {
	due, done := make(chan struct{}, 1), make(chan struct{})
	go func() {
		defer close(done)
		for range due {
			work()
		}
	}()
	trigger = func() {
		select {
		case due <- struct{}{}:
		default:
		}
	}
	stop = func() {
		close(due)
		<-done
	}
	return trigger, stop
}
