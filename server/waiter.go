package server

import (
	"time"

	"github.com/coxswain-io/coxswain/server/audit"
	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// waiter is the connection that awaits the result of a command, or zero.
type waiter struct {
	conn  *conn
	hello bool         // the command is an Open or Attach rather than a write
	audit *audit.Write // nil unless the write is audited
	etcd  *etcdWrite   // instead of conn

	ticket *bulk.Ticket // of a large write
	repeat []byte       // see [conn.omitNeedlessPayload]

	seq      session.Seq
	closes   bool          // the write closes the session
	proposed time.Duration // by [measure.Now]
}

type batch = proposer.Batch[waiter]

// isConnWrite reports whether the command is a write from a native or ZooKeeper connection.
func (w waiter) isConnWrite() bool { return w.conn != nil && !w.hello }

func (w waiter) isAuditedEtcdWrite() bool {
	return w.etcd != nil && w.etcd.client.principal.Audit != nil
}

// reached records that Apply has executed the command. before is the zxid that preceded it.
func (w waiter) reached(before znode.Zxid, entryBytes int) {
	w.ticket.Applied(entryBytes)
	if w.etcd != nil {
		w.etcd.reached(before)
	}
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

// restoreRepeat replaces that code with the key's reply, unless Apply rejected the header for
// another reason.
func (w waiter) restoreRepeat(e *state.Effect) {
	if w.repeat != nil && wire.OutcomeCode(e.Reply) == repeatCode(w.repeat) {
		e.Reply, e.Replayed = w.repeat, true
	}
}
