package recipes

import (
	"math/rand/v2"
	"testing"
)

// Processes that ask once and exit, through servers whose clocks differ by up to bucketSkew, never
// get more than an ideal bucket would give, and get most of the rate.
func TestBucketCreditsIdleTimeSafely(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		state, ideal := bucketState{Rate: 1, Burst: 3}, 0.0
		var now, mtime int64
		write := func(s bucketState) { state, mtime = s, now+random.Int64N(bucketSkew.Milliseconds()) }
		for range 500 {
			step := random.Int64N(600)
			now, ideal = now+step, min(3, ideal+float64(step)/1000)
			if state.credited(mtime).Tokens < 1 {
				write(state.probe(mtime))
			}
			if s := state.credited(mtime); s.Tokens >= 1 {
				write((&bucket{state: s, level: s.Tokens}).afterTaking(1))
				ideal--
				if ideal < 0 {
					t.Fatalf("seed %d: the limit is exceeded at %d ms", seed, now)
				}
			}
		}
		if state.Taken < now/1000*8/10 {
			t.Fatalf("seed %d: only %d tokens in %d ms", seed, state.Taken, now)
		}
	}
}
