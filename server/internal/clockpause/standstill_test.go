package clockpause

import (
	"math/rand/v2"
	"testing"

	"github.com/coxswain-io/coxswain/session"
)

const lookMS = 500

// TestTimeWaitsForThoseWhoComeBack is a model of many sessions that lose their server at random moments. Their clients come back
// at random paces, some never, and some only when that keeps the clock standing for as long as possible.
func TestTimeWaitsForThoseWhoComeBack(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		var s Standstill
		var returned uint64
		var held, elapsed, quiet int64
		missing, dead := 0, 0
		for range 20_000 {
			if missing == dead && r.IntN(100) == 0 { // a server dies, or starts anew
				missing = r.IntN(20_000)
				dead = r.IntN(missing + 1)
			}
			back := 0
			switch seed % 3 {
			case 0: // as fast as the server takes them
				back = min(missing-dead, 1+r.IntN(500))
			case 1: // just enough to hold the clock, if that can be
				back = min(missing-dead, missing*2/returnChecks+1)
			case 2: // in bursts
				back = min(missing-dead, r.IntN(2)*r.IntN(5000))
			}
			missing -= back
			returned += uint64(back)
			quiet += lookMS
			if back > 0 {
				quiet = 0
			}
			elapsed += lookMS
			if !s.Check(returned, missing, lookMS) {
				continue
			}
			held += lookMS
			if missing < missedMin {
				t.Fatalf("seed %d: the clock stands still for %d sessions", seed, missing)
			}
			if quiet > 40_000 {
				t.Fatalf("seed %d: nobody has come back for %d ms, and the clock stands still for %d sessions", seed, quiet, missing)
			}
			if most := standstillMaxMS + elapsed/standstillRefill; held > most {
				t.Fatalf("seed %d: of %d ms the clock stood still for %d, at most %d are allowed", seed, elapsed, held, most)
			}
		}
	}
}

// TestAllComeBackInTheirTurn: however slowly a server takes 20,000 sessions back, within two minutes, hardly any time is counted
// against those who wait.
func TestAllComeBackInTheirTurn(t *testing.T) {
	for _, perLook := range []int{200, 500, 5000} {
		var s Standstill
		var returned uint64
		var counted session.Mono
		for missing := 20_000; missing >= missedMin; missing -= perLook {
			if !s.Check(returned, missing, lookMS) {
				counted += lookMS
			}
			returned += uint64(perLook)
		}
		if counted > 4*lookMS { // until the pace shows
			t.Errorf("%d sessions come back in %d ms: %d ms were counted against the others", perLook, lookMS, counted)
		}
	}
}
