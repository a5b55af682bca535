package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Timing holds a server's measurements of its disk and network, and their effect on elections.
type Timing struct {
	// FsyncSeconds is the median of the last five log syncs, or the age of the running sync if
	// that is longer.
	FsyncSeconds float64 `json:"fsync_seconds"`
	// PeerRTTSeconds is the round-trip time to each member that responds, by server ID.
	PeerRTTSeconds map[uint64]float64 `json:"peer_rtt_seconds"`
	// ElectionTimeoutSeconds is the election timeout in force.
	ElectionTimeoutSeconds float64 `json:"election_timeout_seconds"`
	// RecentElections counts the elections in the last minute.
	RecentElections int `json:"recent_elections"`
	// Offers is set on a leader that uses offers, an optimization that lets followers commit their
	// clients' writes after one round trip.
	Offers bool `json:"offers,omitempty"`
	// OffersWithheld is set on a leader that does not use offers only because the cluster has an
	// observer.
	OffersWithheld bool `json:"offers_withheld,omitempty"`
}

// String formats t on one line.
func (t *Timing) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "fsync %v", rounded(t.FsyncSeconds))
	separator := "; RTT"
	for _, id := range slices.Sorted(maps.Keys(t.PeerRTTSeconds)) {
		fmt.Fprintf(&b, "%s %v to %d", separator, rounded(t.PeerRTTSeconds[id]), id)
		separator = ","
	}
	fmt.Fprintf(&b, "; election timeout %v; elections in the last minute: %d", rounded(t.ElectionTimeoutSeconds), t.RecentElections)
	if t.Offers {
		b.WriteString("; offers in use")
	}
	if t.OffersWithheld {
		b.WriteString("; no offers, because the cluster has an observer")
	}
	return b.String()
}

func rounded(seconds float64) time.Duration {
	d := time.Duration(seconds * float64(time.Second))
	if d < 10*time.Millisecond {
		return d.Round(10 * time.Microsecond)
	}
	return d.Round(time.Millisecond)
}
