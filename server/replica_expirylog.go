package server

import (
	"time"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/wire"
)

// The loss of a zone expires thousands of sessions, so only the first in each period are logged.
const expiryLogBurst, expiryLogPeriod = 20, 10 * time.Second

// reportExpiries counts the sessions that one command expired, and logs those that owned ephemeral
// nodes. It does nothing during replay.
func (r *replica) reportExpiries(effects []state.Effect) {
	for i := range effects {
		e := &effects[i]
		if e.Kind != state.Ended || e.Code != wire.CodeSessionExpired || !r.hasServed() {
			continue
		}
		r.counters.Inc(metric.SessionsExpired)
		if i == 0 || effects[i-1].Kind != state.Changed || effects[i-1].Zxid != e.Zxid {
			continue
		}
		deleted, log := effects[i-1].Changes, r.log.Sample(&r.expiryLog)
		log.Info().Stringer("session", e.Session).Int("nodes", len(deleted)).Str("first_path", deleted[0].Path).
			Stringer("zxid", e.Zxid).Str("reason", e.Detail).Msg("session expired; its ephemeral nodes were deleted")
	}
}
