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

func TestHandoffIsOnTimeWhileTheBestPeerChanges(t *testing.T) {
	var h Handoff
	for second := range uint64(handoffAfter/time.Second) + 1 {
		peers := []Peer{{ID: 2, RTT: ms, Sync: ms}, {ID: 3, RTT: ms, Sync: ms}}
		peers[second%2].Sync = 2 * ms
		c := Conditions{Leader: 1, Voters: 3, Sync: 100 * ms, Peers: peers}
		if h.Successor(epoch.Add(time.Duration(second)*time.Second), 1, c, 10*second) != 0 {
			return
		}
	}
	t.Errorf("no handoff within %v", handoffAfter)
}
