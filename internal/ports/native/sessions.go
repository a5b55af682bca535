package native

import (
	"cmp"
	"crypto/sha256"
	"fmt"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/visible"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// SecretOf returns the hash that the log and the state store in place of a session password.
func SecretOf(p wire.Password) session.Secret { return sha256.Sum256(p[:]) }

func (r *Responder) seesSession(id session.ID) bool {
	st := r.view.State
	return id == r.view.Session || SeesClient(st, r.view.Caller, st.UserOf(id), st.NamespaceOf(id))
}

// SeesClient reports whether caller may list a client that is logged in as user and charged to
// namespace. If the cluster does not require logins, clients outside namespaces are visible to all.
func SeesClient(st *state.State, caller *access.Caller, user, namespace string) bool {
	if caller.Administrator() || caller.User != "" && caller.User == user {
		return true
	}
	if namespace != "" {
		return seesNamespace(caller, namespace)
	}
	return !st.Access().Required() && !caller.LacksLogin()
}

// sessions serves one page of the visible sessions, sorted by id.
func (r *Responder) sessions(req *wire.Request) {
	table, tree := r.view.State.Sessions(), r.view.State.Tree()
	out, frame := wire.BeginReply(r.out, r.xid, r.zxid)
	out, list := wire.BeginSessionsResult(out)
	p, start := newPage(req.Limit), len(out)
	visit := func(i session.Info) bool {
		if p.full(len(out) - start) {
			return false
		}
		e := wire.SessionEntry{
			ID: i.ID, Name: i.Name, Server: i.Server, Attached: i.Attached, TimeoutMS: i.TimeoutMS,
			Ephemerals: tree.EphemeralCount(uint64(i.ID)), LastSeq: i.Last,
			User: r.view.State.UserOf(i.ID), Namespace: r.view.State.NamespaceOf(i.ID),
		}
		if !i.Attached {
			e.LeftMS = max(0, int64(i.Deadline-table.Clock()))
		}
		out = wire.AppendSessionEntry(out, &e)
		return true
	}
	table.Each(req.AfterID, func(i session.Info) bool { return !r.seesSession(i.ID) || visit(i) })
	r.out = wire.EndFrame(wire.EndSessionsResult(out, list, p.entries, p.more), frame)
}

// outcomes serves one page of a session's recorded write results.
func (r *Responder) outcomes(req *wire.Request) {
	type recorded struct {
		seq   session.Seq
		reply []byte
	}
	var replies []recorded
	bytes, more := 0, false
	tomb, ok := r.view.State.Sessions().Outcomes(req.Target, SecretOf(req.Password), req.FromSeq, func(seq session.Seq, reply []byte) bool {
		more = bytes >= wire.PageBytesMax
		if !more {
			replies = append(replies, recorded{seq, reply})
			bytes += len(reply)
		}
		return !more
	})
	if !ok || !r.view.State.MayUse(req.Target, *cmp.Or(r.view.Identity, &access.Identity{})) {
		r.fail(wire.CodeNoSession, &znode.Error{Detail: fmt.Sprintf(
			"session %v is unknown or was forgotten, or the password is wrong", req.Target)})
		return
	}
	out, frame := wire.BeginReply(r.out, r.xid, r.zxid)
	out, list := wire.BeginOutcomesResult(out, wire.OutcomesHead{Ended: tomb.Ended, Acked: tomb.Acked, Last: tomb.Last})
	for _, write := range replies {
		out = wire.AppendRecordedOutcome(out, write.seq, write.reply)
	}
	r.out = wire.EndFrame(wire.EndOutcomesResult(out, list, len(replies), more), frame)
}

// ephemerals serves one page of owner's ephemeral nodes. Unreadable nodes are listed only to their
// owner.
func (r *Responder) ephemerals(tree *znode.Tree, req *wire.Request, owner session.ID) {
	out, frame := wire.BeginReply(r.out, r.xid, r.zxid)
	out, list := wire.BeginEphemeralsResult(out)
	p, start := newPage(req.Limit), len(out)
	tree.Ephemerals(uint64(owner), req.Path, req.After, func(path string) bool {
		if owner != r.view.Session && !visible.Node(r.view.Caller, tree.Get(path)) {
			return true
		}
		if p.full(len(out) - start) {
			return false
		}
		out = wire.AppendString(out, path)
		return true
	})
	r.out = wire.EndFrame(wire.EndEphemeralsResult(out, list, p.entries, p.more), frame)
}
