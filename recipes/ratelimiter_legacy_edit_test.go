package recipes

import (
	"math/rand/v2"
	"testing"
	"time"
)

// After an edit of rate and burst, processes that still remember the old limit together take no more
// than a new, full bucket would give.
func TestBucketObeysEditedLimit(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		state, now := bucketState{Rate: 1, Burst: 1}, time.Unix(1, 0)
		processes := make([]bucket, 1+random.IntN(5))
		ideal := 0.0
		for step := range 200 {
			if step%20 == 0 {
				state.Rate, state.Burst = 0.1+50*random.Float64(), 1+random.IntN(100)
				ideal = float64(state.Burst)
			}
			passed := time.Duration(random.IntN(3)) * 100 * time.Millisecond
			now = now.Add(passed)
			ideal = min(float64(state.Burst), ideal+passed.Seconds()*state.Rate)

			b := &processes[random.IntN(len(processes))]
			b.observe(state, !b.at.IsZero(), now)
			n := random.IntN(int(b.level) + 1)
			b.take(n)
			state = b.state
			ideal -= float64(n)
			if ideal < -1e-6 {
				t.Fatalf("seed %d, step %d: the limit is exceeded by %.1f tokens", seed, step, -ideal)
			}
		}
	}
}

func TestBucketKeepsRefillWhenLimitIsEdited(t *testing.T) {
	for _, edited := range []bucketState{{Rate: 3, Burst: 10}, {Rate: 1, Burst: 10}, {Rate: 2, Burst: 20}, {Rate: 2, Burst: 4}} {
		b := bucket{state: bucketState{Rate: 2, Burst: 10}, at: time.Unix(1, 0)}
		b.observe(edited, true, b.at.Add(time.Minute))
		if want := float64(min(10, edited.Burst)); b.level != want {
			t.Errorf("rate %g, burst %d: %g tokens, want %g", edited.Rate, edited.Burst, b.level, want)
		}
	}
}
