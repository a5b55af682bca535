package server

import (
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/audit"
	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// waiter identifies the client that awaits the result of a command. It is zero if no client does.
type waiter struct {
	conn  *conn
	hello bool         // the command is an Open or Attach rather than a write
	audit *audit.Write // nil unless the write is audited
	etcd  *etcdWrite   // set instead of conn for an etcd write

	permit *bulk.Permit // set only for a large write or one of its parts
	joins  bool         // conn's write continues in an upload
	repeat []byte       // see [conn.omitUnusedPayload]

	seq      session.Seq
	closes   bool          // the write closes the session
	proposed time.Duration // when the write was proposed, or read if it was held; from [measure.Now]
}

type batch = proposer.Batch[waiter]

// isConnWrite reports whether the command is a write from a native or ZooKeeper connection.
func (w waiter) isConnWrite() bool { return w.conn != nil && !w.hello }

func (w waiter) isAuditedEtcdWrite() bool {
	return w.etcd != nil && w.etcd.client.principal.Audit != nil
}

// end is the only place that ends a permit. entryBytes is the size of the entry in which the
// command was applied, or 0 if the proposer has refused it.
func (w waiter) end(entryBytes int) { w.permit.End(entryBytes) }

// reached records that Apply has executed the command. before is the zxid that preceded it.
func (w waiter) reached(before znode.Zxid, entryBytes int) {
	w.end(entryBytes)
	if w.etcd != nil {
		w.etcd.reached(before)
	}
}

// fate decides whether the waiter's command should still be sent to the leader (rule C-4). A native
// client that is still waiting for a withdrawn write resends it on its next connection.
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

// restoreRepeat handles a large write that repeats an idempotency key. Such a write is proposed
// without its payload, and Apply returns only the placeholder code from [repeatCode]. restoreRepeat
// replaces that result with the reply recorded under the key, unless Apply rejected the write for
// another reason.
func (w waiter) restoreRepeat(e *state.Effect) {
	if w.repeat != nil && wire.OutcomeCode(e.Reply) == repeatCode(w.repeat) {
		e.Reply, e.Replayed = w.repeat, true
	}
}
