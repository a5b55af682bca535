package conn

import "time"

// A penalty keeps a client from moving to a server that has recently failed. Probes are not enough,
// because a flapping server passes them between its outages.
type penalty struct {
	since  time.Time
	length time.Duration
}

// add records a failure.
func (p *penalty) add(now time.Time) {
	switch elapsed := now.Sub(p.since); {
	case elapsed > penaltyMemory:
		*p = penalty{now, penaltyMin}
	case elapsed > sameOutage:
		*p = penalty{now, min(2*p.length, penaltyMax)}
	}
}

func (p *penalty) active(now time.Time) bool { return now.Sub(p.since) < p.length }
