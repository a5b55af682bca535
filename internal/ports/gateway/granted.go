package gateway

import (
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
	"github.com/coxswain-io/coxswain/recipes"
)

// grantedJSON bounds the time at which a holder got its lock. The bounds differ if this server did
// not see the handover as it happened, or has dropped it from its history.
type grantedJSON struct {
	EarliestMS int64 `json:"earliest_ms"` // the earliest possible time, in milliseconds since 1970
	LatestMS   int64 `json:"latest_ms"`   // the latest possible time, in milliseconds since 1970
}

// grantTimes returns when each holder of a lock or election stopped waiting, by the holder's path.
// No node records that time, because a handover is only the deletion of the node ahead.
func (r *request) grantTimes(found []recipes.Explanation) map[string]grantedJSON {
	type holder struct {
		recipes.Claim
		parent string // absolute
	}
	times, queued := map[string]grantedJSON{}, map[string][]holder{} // the latter by absolute lock path
	// An etcd lock's path is a prefix of its contenders' names, so look up each length that occurs.
	lengths := map[int]bool{}
	oldest := ^client.Zxid(0)
	for _, e := range found {
		for _, c := range e.Holders() {
			times[c.Path] = grantedJSON{c.Stat.CtimeMS, c.Stat.CtimeMS}
			_, isContender := layout.ParseContender(nodepath.Name(c.Path))
			lock, mayHaveWaited := e.Path, false
			switch e.Purpose {
			case recipes.PurposeLock, recipes.PurposeElection:
				// It did not if it came with the lock's node, or if nothing has come or gone since.
				mayHaveWaited = c.Stat.Czxid != e.Stat.Czxid && c.Stat.Czxid != e.Stat.Pzxid
			case recipes.PurposePlace:
				lock, mayHaveWaited = nodepath.Parent(c.Path), isContender
			}
			if mayHaveWaited {
				lock = r.absolute(lock)
				queued[lock] = append(queued[lock], holder{c, r.absolute(nodepath.Parent(c.Path))})
				lengths[len(lock)] = true
				oldest = min(oldest, c.Stat.Czxid)
			}
		}
	}
	if len(queued) == 0 {
		return times
	}
	seen := map[string]client.Zxid{} // each holder's latest handover
	since, sinceMS := r.shared.Peer().Departures(oldest-1, func(d inprocess.Departure) {
		for n := range lengths {
			if n > len(d.Path) {
				continue
			}
			for _, h := range queued[d.Path[:n]] {
				if h.parent != nodepath.Parent(d.Path) || !blocked(d, h.Claim) {
					continue
				}
				t := grantedJSON{h.Stat.CtimeMS, max(d.SeenMS, h.Stat.CtimeMS)}
				if d.Prompt {
					t.EarliestMS = t.LatestMS
				}
				times[h.Path], seen[h.Path] = t, d.Zxid
			}
		}
	})
	for _, holders := range queued {
		for _, h := range holders {
			if max(h.Stat.Czxid, seen[h.Path]) < since {
				times[h.Path] = grantedJSON{h.Stat.CtimeMS, max(sinceMS, h.Stat.CtimeMS)}
			}
		}
	}
	return times
}

// blocked reports whether c had to wait for the node that d deleted from c's queue.
func blocked(d inprocess.Departure, c recipes.Claim) bool {
	name := nodepath.Name(d.Path)
	ahead, _ := layout.ParseContender(name)
	return d.Zxid > c.Stat.Czxid && (name == layout.DelayName || d.Czxid < c.Stat.Czxid && !(c.Shared && ahead.Shared) && !layout.IsAlias(name))
}
