package recipes

import "github.com/coxswain-io/coxswain/client"

// transactionsPerMSMax is more than a cluster can apply in a millisecond.
const transactionsPerMSMax = 10_000

// An origin lets a waiter tell a node from a later one at the same path. Unlike a fence, it outlasts
// a promotion, which moves the czxid far ahead but keeps the creation time (H-3).
type origin struct {
	czxid   client.Zxid // zero until a node is seen
	ctimeMS int64
}

// matches reports whether now is the origin of the first node that o has seen.
func (o *origin) matches(now origin) bool {
	renumbered := now.ctimeMS == o.ctimeMS && now.czxid > o.czxid+transactionsPerMSMax
	if o.czxid != 0 && o.czxid != now.czxid && !renumbered {
		return false
	}
	*o = now
	return true
}
