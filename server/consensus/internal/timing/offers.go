package timing

import (
	"cmp"
	"time"
)

// offersRTTMin is the default for the minimum round-trip time to each follower at which offers are
// made. Below it they speed up writes too little to justify slowing down reads.
const offersRTTMin = 5 * time.Millisecond

// OffersPay reports whether a leader should make offers. Each saves a write at a follower one round
// trip, and makes reads wait for a follower's sync. Since either follower can fail, both must respond,
// and neither's sync may be slower than the leader's by more than the round trip.
// A zero rttMin selects the default.
func (c Conditions) OffersPay(rttMin time.Duration) bool {
	for _, p := range c.Peers {
		if p.BaseRTT < cmp.Or(rttMin, offersRTTMin) || p.Sync > c.Sync+p.BaseRTT {
			return false
		}
	}
	return len(c.Peers) > 0 && len(c.Peers) == c.Voters-1
}
