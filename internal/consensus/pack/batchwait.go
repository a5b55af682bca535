package pack

import (
	"context"
	"time"
)

// BatchWait decides how long to delay a batch so that more writers can join it. Most writers in one
// batch write again soon after their reply, and fewer, larger batches cost less. The zero value
// expects no writers.
//
// The delay is at most the duration of the previous batch, doubled if all writers arrived during
// the last wait, and never more than [batchWaitMax]. Writers that arrive too late join the next
// batch, so the writers can split into two groups that take turns. Writers may also go idle, so
// after each wait in which most of them fail to arrive, twice as many batches start without
// waiting.
type BatchWait struct {
	expected int
	until    time.Time
	complete bool // all writers arrived during the last wait
	vain     int  // number of batches to start without waiting after the last failed wait
	hasty    int  // how many of those batches remain
}

// batchWaitMax bounds the wait after a slow batch, such as one delayed by quorum loss.
const batchWaitMax = 10 * time.Millisecond

// hastyMax is the maximum number of batches that start without waiting after a failed wait.
const hastyMax = 63

// Expect records that a batch started at began has finished, and how many writers to expect in the
// next one.
func (c *BatchWait) Expect(expected int, began time.Time) {
	now := time.Now()
	limit := now.Sub(began)
	if c.complete {
		limit *= 2
	}
	c.expected, c.until = expected, now.Add(min(limit, batchWaitMax))
}

// Await blocks until all expected writers have arrived, the limit expires or ctx is done. there
// counts the arrivals, and wake signals that the count may have grown.
func (c *BatchWait) Await(ctx context.Context, there func() int, wake <-chan struct{}) {
	before, limit := there(), time.Until(c.until)
	if before >= c.expected || limit <= 0 {
		return
	}
	if c.hasty > 0 {
		c.hasty--
		return
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	now := before
	for late := false; !late && now < c.expected; now = there() {
		select {
		case <-wake:
		case <-timer.C:
			late = true
		case <-ctx.Done():
			late = true
		}
	}
	c.complete = now >= c.expected
	if 2*(now-before) >= c.expected-before {
		c.vain = 0
	} else {
		c.vain = min(2*c.vain+1, hastyMax)
	}
	c.hasty = c.vain
}
