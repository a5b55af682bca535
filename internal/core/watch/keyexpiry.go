package watch

import (
	"slices"

	"github.com/coxswain-io/coxswain/znode"
)

// expirySteps sets how precisely the age of archived changes is tracked. A time is recorded only
// once per 1/expirySteps of the age limit, so a change may be kept that much longer. Storing a time
// in each change would cost memory even on servers that have no age limit.
const expirySteps = 1000

// keyExpiry records when the archived changes were made.
type keyExpiry struct {
	stepMS int64
	marks  []timeMark // oldest first, at most one per step
}

// A timeMark says that the transactions up to zxid were appended by atMS.
type timeMark struct {
	zxid znode.Zxid
	atMS int64
}

// ExpireKeys makes the ring's age limit also apply to the etcd key changes that [Ring.RetainKeys]
// keeps. Call it before the first change.
func (r *Ring) ExpireKeys() { r.keys.expiry = &keyExpiry{stepMS: max(r.maxAgeMS/expirySteps, 1)} }

// note records the time of the newest archived transaction. x may be nil.
func (x *keyExpiry) note(zxid znode.Zxid, atMS int64) {
	if x == nil {
		return
	}
	if n := len(x.marks); n > 0 && x.marks[n-1].atMS/x.stepMS == atMS/x.stepMS {
		x.marks = x.marks[:n-1]
	}
	x.marks = append(x.marks, timeMark{zxid, atMS})
}

// expire drops the archived changes that were appended before oldestMS, if they have an age limit.
func (k *keyLogs) expire(oldestMS int64) {
	x := k.expiry
	if x == nil {
		return
	}
	var through znode.Zxid
	for len(x.marks) > 0 && x.marks[0].atMS < oldestMS {
		through = x.marks[0].zxid
		x.marks = x.marks[1:]
	}
	if through == 0 {
		return
	}
	for _, log := range slices.Clone(k.bySize) {
		k.forget(log, through)
	}
}
