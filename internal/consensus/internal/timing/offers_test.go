package timing

import (
	"testing"
	"time"
)

func TestOffersPay(t *testing.T) {
	const ms = time.Millisecond
	far, near, slow := Peer{BaseRTT: 20 * ms, Sync: ms}, Peer{BaseRTT: ms, RTT: 20 * ms}, Peer{BaseRTT: 20 * ms, Sync: 50 * ms}
	for name, c := range map[string]struct {
		peers []Peer
		want  bool
	}{
		"three regions":            {[]Peer{far, far}, true},
		"one slow disk":            {[]Peer{slow, far}, false},
		"one silent follower":      {[]Peer{far}, false},
		"slow disks":               {[]Peer{slow, slow}, false},
		"a near but busy majority": {[]Peer{far, near}, false},
		"no measurements":          {nil, false},
	} {
		if got := (Conditions{Voters: 3, Sync: ms, Peers: c.peers}).OffersPay(0); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
	zones := Conditions{Voters: 3, Peers: []Peer{near, near}}
	if !zones.OffersPay(ms) || zones.OffersPay(2*ms) {
		t.Error("the threshold is ignored")
	}
}
