package timing

import (
	"testing"
	"time"
)

func TestBackoffRetriesFailedTransfersSoon(t *testing.T) {
	var b backoff
	now := time.Unix(1e9, 0)
	next := func() (pause time.Duration) {
		for ; !b.allow(now, handoffPauseMin, handoffPauseMax); now = now.Add(time.Second) {
			pause += time.Second
		}
		return pause
	}
	next()
	for i, step := range []struct {
		failed bool
		want   time.Duration
	}{
		{true, retryPauseMin}, {true, 2 * retryPauseMin}, {false, handoffPauseMin},
		{true, retryPauseMin}, {false, 2 * handoffPauseMin},
	} {
		if step.failed {
			b.fail()
		}
		if got := next(); got != step.want {
			t.Errorf("step %d: paused for %v, want %v", i, got, step.want)
		}
	}
}
