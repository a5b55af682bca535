package server

import (
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/server/audit"
	"github.com/coxswain-io/coxswain/server/measure"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// hangUpGrace is how long the first attempt to send a write may take although its connection has ended.
// Some programs write asynchronously and exit, and ZooKeeper and etcd apply those writes.
const hangUpGrace = 200 * time.Millisecond

// stallDrain is how long a server reads its sockets after a stall before it sends writes. Requests
// have waited there for an unknown time, and a cancellation or hang-up may be right behind them.
const stallDrain = 100 * time.Millisecond

// drainAfterStall delays a sealed batch of writes until stallDrain after a stall, and denies the
// grace to all writes that were read by then.
func (h *housekeeper) drainAfterStall() {
	now := h.now()
	resumedAt := h.lease.checkStall(now)
	if resumedAt == h.drainedStall {
		return
	}
	h.drainedStall = resumedAt
	wait := stallDrain - time.Duration(now-resumedAt)*time.Millisecond // negative if it is over
	h.graceFrom.Store(int64(measure.Now() + wait))
	time.Sleep(wait)
}

// fate decides whether the waiter's command is still sent (rule C-4). A native client that is still
// interested resends a withdrawn write on its next connection.
func (w waiter) fate(inGrace bool) state.Fate {
	switch {
	case w.etcd != nil && w.etcd.abandoned() && !inGrace:
		return state.Withdrawn
	case w.conn == nil || w.hello || w.closes:
		return state.Kept
	case w.conn.local && w.conn.revoked.contains(w.seq):
		return state.Refused
	case w.conn.done.Load() && !inGrace:
		return state.Withdrawn
	}
	return state.Kept
}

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

// revokedWrites holds the numbers of the writes that an in-process client has abandoned.
type revokedWrites struct {
	mu   sync.Mutex
	seqs []session.Seq
}

func (r *revokedWrites) contains(seq session.Seq) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.seqs, seq)
}

// Revoke stops the sending of write seq, although the connection stays open for other HTTP requests.
// The client has the responses up to acked.
func (l *localConn) Revoke(seq, acked session.Seq) {
	r := &l.conn.revoked
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seqs = append(slices.DeleteFunc(r.seqs, func(s session.Seq) bool { return s <= acked }), seq)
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
