package reaper

import (
	"cmp"
	"slices"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// marksMax is the number of marks kept, which covers a minute at one mark per tick. Longer TTLs
	// are timed by the cluster clock, which is precise enough for them.
	marksMax = 600

	// renewalGraceMS is added to a TTL, so that a slightly late renewal still succeeds. A TTL that
	// is timed by the cluster clock gets at least as much extra time.
	renewalGraceMS = 400
)

// marks lists zxids together with the times by which the leader had applied them, oldest first.
// They give a node's age more precisely than the cluster clock, which includes a safety margin and
// advances in steps.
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
