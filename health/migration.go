package health

import "fmt"

// Migration describes the progress of a migration from ZooKeeper to this cluster, or back to
// ZooKeeper.
type Migration struct {
	// Phase is waiting, copying, following, armed, serving, frozen, handed-back or aborted.
	Phase string `json:"phase"`
	// Serving is true if the cluster accepts clients in this phase.
	Serving bool `json:"serving"`
	// LagSeconds is the time since the copy was last known to be complete, by the wall clocks of
	// two servers. It is 0 until the first copy is complete, and after the switch.
	LagSeconds float64 `json:"lag_seconds,omitempty"`
	// Next is the operator's next step, or empty if there is none.
	Next string `json:"next,omitempty"`
}

// String returns the phase and lag.
func (m *Migration) String() string {
	if m.LagSeconds == 0 {
		return m.Phase
	}
	return fmt.Sprintf("%s, lag %.1fs", m.Phase, m.LagSeconds)
}
