package server

import (
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/measure"
)

// hangUpGrace is a grace period for writes whose connection has closed. For this long after it was
// proposed, or read if the scheduler has held it, such a write is still sent to the leader, but not
// resent. Some programs write asynchronously and exit at once, and ZooKeeper and etcd apply those
// writes. A write that closes its session is always sent and resent; see [waiter.fate].
const hangUpGrace = 200 * time.Millisecond

// withdrawAbandoned implements [consensus.Config].Revise.
func (s *Server) withdrawAbandoned(entry []byte, resend bool) []byte {
	var fates []state.Fate
	waiters := s.proposer.Waiters(state.HeaderOf(entry).Number)
	graceFrom := measure.Now() - hangUpGrace
	if drained := time.Duration(s.graceFrom.Load()); drained != 0 {
		graceFrom = max(graceFrom, drained)
	}
	for i, w := range waiters {
		if fate := w.fate(!resend && w.proposed > graceFrom); fate != state.Kept {
			if fates == nil {
				fates = make([]state.Fate, len(waiters))
			}
			fates[i] = fate
		}
	}
	return state.Revise(entry, fates)
}
