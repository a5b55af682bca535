package server

import (
	"time"

	"github.com/coxswain-io/coxswain/server/audit"
	"github.com/coxswain-io/coxswain/server/measure"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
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

// withdrawn runs in Apply, when w's command has had no effect. Another copy may have applied within a
// snapshot, or may still apply without a waiter, so the audit log records an unknown outcome.
func (r *replica) withdrawn(w waiter) {
	if w.etcd != nil {
		if client := w.etcd.client.principal.Audit; client != nil && !w.etcd.renews {
			w.audit = audit.WriteOf(client, &wire.Request{Kind: wire.Multi})
		}
		w.etcd.finish(nil, &znode.Error{Code: znode.Code(wire.CodeForgotten)})
	}
	if w.audit != nil {
		r.audit.applied(w.audit, &state.Effect{Code: wire.CodeForgotten, Zxid: r.st.Zxid()})
	}
}
