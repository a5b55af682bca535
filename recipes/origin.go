package recipes

import "github.com/coxswain-io/coxswain/client"

// transactionsPerMSMax is an upper bound on the transactions a cluster applies per millisecond.
const transactionsPerMSMax = 10_000

// An origin distinguishes a node from a later one at the same path. The czxid alone cannot do that,
// because promoting a standby cluster gives each node a much higher czxid. Promotion keeps the
// creation time, so an origin includes both (H-3).
type origin struct {
	czxid   client.Zxid // zero until a node is seen
	ctimeMS int64
}

// matches reports whether now identifies the same node as o, and if so updates o. An origin with a
// zero czxid matches any node.
func (o *origin) matches(now origin) bool {
	renumbered := now.ctimeMS == o.ctimeMS && now.czxid > o.czxid+transactionsPerMSMax
	if o.czxid != 0 && o.czxid != now.czxid && !renumbered {
		return false
	}
	*o = now
	return true
}
