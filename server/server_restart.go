package server

import (
	"context"
	"fmt"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/wire"
)

// skipZxids makes a restarted sole voter skip the zxids that a newer copy of its data may have
// issued (rule H-7). Nothing may use a zxid before it returns.
func (s *Server) skipZxids(ctx context.Context) error {
	var skips bool
	s.replica.read(func(st *store) { skips = st.SkipsAtRestart() })
	voters := s.raft.Status().Members
	_, votes := voters[uint64(s.me)]
	// A take-over can only begin at zxid 0.
	if !skips || s.raft.Starts() <= 1 || !votes || len(voters) > 1 || s.replica.standby() {
		return nil
	}
	before := s.replica.zxid()
	var restart state.Batch
	restart.Restarted()
	for s.submit(ctx, &restart) != nil {
		if err := sleep.For(ctx, floorRetry); err != nil {
			return err
		}
	}
	if s.replica.zxid() == before {
		s.log.Warn().Msg("cannot derive a higher zxid from the clock; check the clock, because fences can repeat if the data directory is an old copy")
	}
	return nil
}

// checkNothingLost waits for [Server.skipZxids]. It then closes c and returns false if the client
// resumes a session in which it has seen lost writes. That session must expire instead.
func (c *conn) checkNothingLost() bool {
	if !isClosed(c.replica.raised) && !c.freshness.awaitLog(c.replica.raised) {
		c.disconnect(wire.CodeNoQuorum, c.freshness.noQuorum())
		return false
	}
	if c.hello.SessionID == 0 {
		return true
	}
	var lost bool
	c.replica.read(func(st *store) {
		_, live := st.Sessions().Get(c.hello.SessionID)
		lost = live && st.Skips().Contains(c.lastZxid)
	})
	if lost {
		c.disconnect(wire.CodeZxidAhead, fmt.Sprintf("the client has seen zxid %v, which this server lost by starting on an old copy of its data", c.lastZxid))
	}
	return !lost
}
