package simulation

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newClock()
		shows := func(what string, want time.Duration) {
			t.Helper()
			if got := k.Now(); got != want {
				t.Errorf("%s: it shows %v, want %v", what, got, want)
			}
		}
		ticks, stop := k.Ticker(time.Second)
		defer stop()
		begun := time.Now()
		<-ticks
		shows("at its first tick", time.Second)
		k.setRate(1.25)
		<-ticks
		if passed := time.Since(begun); passed != 2*time.Second {
			t.Errorf("a tick that was under way when the rate changed came after %v", passed)
		}
		<-ticks
		if passed := time.Since(begun); passed != 2800*time.Millisecond {
			t.Errorf("a tick of a clock that is a quarter too fast came after %v", passed)
		}
		shows("too fast for 1.8 s", 3250*time.Millisecond)
		k.step(time.Hour)
		shows("after a leap", time.Hour+3250*time.Millisecond)
		k.setRate(0.5)
		time.Sleep(time.Second)
		// The last 0.8 s of running fast, one step for the leap, and the slow second.
		gained, lost := k.skewSince(begun.Add(2*time.Second), clockStepMax)
		if (gained-1200*time.Millisecond).Abs() > time.Microsecond || lost != 500*time.Millisecond {
			t.Errorf("it has gained %v and lost %v, want 1.2s and 500ms", gained, lost)
		}
	})
}
