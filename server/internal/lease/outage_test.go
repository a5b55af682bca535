package lease

import (
	"math/rand/v2"
	"testing"

	"github.com/coxswain-io/coxswain/session"
)

func TestLeaseOutageExpiresNoSession(t *testing.T) {
	const timeout, healed = 10_000, 60_000
	var l Lease
	l.Start(1, 1, 0)
	l.Attached(7, 1, timeout, 0)
	for now := session.Mono(0); now <= healed+timeout; now += 100 {
		if now == 0 || now > healed {
			l.Renewed(l.Beat(now))
		}
		if expiries, _ := l.Tick(now, nil); len(expiries) > 0 != (now == healed+timeout) {
			t.Fatalf("expiries at %d ms: %v", now, expiries)
		}
	}
}

func TestRecurringLeaseLapsesDoNotKeepSilentSession(t *testing.T) {
	const timeout = 10_000
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var l Lease
		l.Start(1, 1, 0)
		l.Attached(7, 1, timeout, 0)
		var renewal, served session.Mono // served is the time with a valid lease
		for now := session.Mono(0); ; now += 100 {
			if now >= renewal {
				l.Renewed(l.Beat(now))
				renewal = now + session.LeaseMS + session.Mono(rng.Int64N(3000))
			}
			expiries, covered := l.Tick(now, nil)
			if len(expiries) > 0 {
				if served < timeout {
					t.Errorf("seed %d: expired after only %d ms of service", seed, served)
				}
				break
			}
			if covered {
				served += 100
			}
			if served > 2*timeout {
				t.Fatalf("seed %d: alive after %d ms of service", seed, served)
			}
		}
	}
}
