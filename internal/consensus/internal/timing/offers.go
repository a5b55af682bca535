package timing

import (
	"cmp"
	"time"
)

// offersRTTMin is the default for the minimum round-trip time to each follower at which offers are
// made. Below it they speed up writes too little to justify slowing down reads.
const offersRTTMin = 5 * time.Millisecond

// OffersPay reports whether offers (see package offers) are worthwhile for a leader. An offer saves
// one round trip for a write at a follower, but makes reads wait for a follower's sync. Since any
// follower can fail, all must respond, be at least rttMin away, and sync no more than one round
// trip slower than the leader. A zero rttMin selects the default.
func (c Conditions) OffersPay(rttMin time.Duration) bool {
	for _, p := range c.Peers {
		if p.BaseRTT < cmp.Or(rttMin, offersRTTMin) || p.Sync > c.Sync+p.BaseRTT {
			return false
		}
	}
	return len(c.Peers) > 0 && len(c.Peers) == c.Voters-1
}
