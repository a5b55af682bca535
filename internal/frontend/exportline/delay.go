package exportline

import (
	"time"

	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/znode"
)

// dueToleranceMS is how far an imported delay may end from the original's time and still be the same.
// It allows for the import's latency and for the difference between clocks.
const dueToleranceMS = 60_000

// DueOf returns the wall clock time at which a job's delay node, whose full path is given, expires.
// It returns 0 for other nodes.
func DueOf(path string, stat znode.Stat) (ms int64) {
	if stat.Kind != znode.TTL || !layout.IsDelay(path) {
		return 0
	}
	return stat.MtimeMS + stat.TTLMS
}

// Lifetime returns the TTL for a copy of n that is created now. A job's delay keeps its due time.
func (n *Node) Lifetime(now time.Time) time.Duration {
	ms := n.TTLMS
	if n.DueMS != 0 {
		ms = min(max(n.DueMS-now.UnixMilli(), 1), ms)
	}
	return time.Duration(ms) * time.Millisecond
}

// SameKind reports whether two nodes have the same kind, and the same TTL or due time.
func (n *Node) SameKind(other *Node) bool {
	sameDue := n.DueMS != 0 && other.DueMS != 0 && max(n.DueMS-other.DueMS, other.DueMS-n.DueMS) <= dueToleranceMS
	return n.Kind == other.Kind && (n.TTLMS == other.TTLMS || sameDue)
}
