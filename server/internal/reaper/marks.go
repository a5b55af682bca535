package reaper

import (
	"cmp"
	"slices"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// marksMax covers a minute of ticks. The cluster clock is precise enough for longer TTLs.
	marksMax = 600

	// renewalGraceMS admits a renewal that is slightly late. The cluster clock never grants less.
	renewalGraceMS = 400
)

// marks record when the leader had applied which transactions, oldest first. They time a TTL more
// precisely than the cluster clock, which is padded and moves in steps.
type marks []mark

type mark struct {
	zxid znode.Zxid
	at   session.Mono
}

func (m *marks) add(zxid znode.Zxid, now session.Mono) {
	if n := len(*m); n == 0 || (*m)[n-1].zxid != zxid {
		*m = append((*m)[max(0, n+1-marksMax):], mark{zxid, now})
	}
}

// elapsed reports whether a node's TTL has certainly passed since it was last written.
func (m marks) elapsed(s znode.Stat, now session.Mono) bool {
	i, _ := slices.BinarySearchFunc(m, s.Mzxid, func(k mark, z znode.Zxid) int { return cmp.Compare(k.zxid, z) })
	return i < len(m) && int64(now-m[i].at) >= s.TTLMS+renewalGraceMS
}
