package server

import (
	"time"

	"github.com/coxswain-io/coxswain/server/measure"
	"github.com/coxswain-io/coxswain/server/state"
)

// hangUpGrace is how long after its arrival a write may be sent although its connection has ended.
// Some programs write asynchronously and exit, and ZooKeeper applies those writes.
const hangUpGrace = 200 * time.Millisecond

// abandoned reports whether the waiter's command must not be sent any more (rule C-4). A native
// client that is still interested resends the write on its next connection.
func (w waiter) abandoned() bool {
	switch {
	case w.etcd != nil:
		return w.etcd.abandoned()
	case w.conn == nil || w.hello || w.closes:
		return false
	}
	return w.conn.done.Load() && measure.Now()-w.proposed >= hangUpGrace
}

// withdrawAbandoned implements [consensus.Config].Revise.
func (s *Server) withdrawAbandoned(entry []byte) []byte {
	indexes := s.proposer.Select(state.HeaderOf(entry).Number, waiter.abandoned)
	if len(indexes) == 0 {
		return nil
	}
	return state.Withdraw(entry, indexes)
}
