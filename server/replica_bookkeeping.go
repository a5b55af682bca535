package server

import (
	"time"

	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/ports/native"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// baseline holds values from before a command, to detect changes that its effects do not report.
type baseline struct {
	zxid, epoch   znode.Zxid
	detached      int // number of detached sessions
	accessVersion uint64
	aclChanges    uint64
}

func (st *store) baseline() baseline {
	return baseline{
		zxid: st.Zxid(), epoch: st.Epoch(),
		detached: st.Sessions().Detached(), accessVersion: st.AccessVersion(), aclChanges: st.Tree().ACLChanges(),
	}
}

// observe updates this server's unreplicated records after a command, before the command's effects
// are delivered. timeMS is the timestamp of the command's log entry. own is set if the entry has
// waiters on this server.
func (r *replica) observe(before baseline, effects []state.Effect, timeMS int64, own bool) {
	if r.st.Epoch() != before.epoch {
		r.watches.etcd.Skip(max(before.zxid, kv.FirstRevision), r.st.Epoch())
	}
	if len(effects) == 1 && effects[0].Kind == state.Attached {
		r.st.reattached += uint64(before.detached - r.st.Sessions().Detached())
	}
	if nodes := r.st.ReplacedACLs(); len(nodes) > 0 {
		r.st.history.AppendACLs(r.st.ReplacedAt(), nodes, int64(r.st.appliedAt))
	}
	r.observeLoad(effects)
	r.headroom.observe(own, effects)
	r.st.failedStarts.observe(r.st.LastWrite().Mirror, effects, timeMS)
	r.reaper.Observe(r.st.State, effects)
	r.reportExpiries(effects)
}

// observeLoad reports an applied write, or the end of a session, to the scheduler.
func (r *replica) observeLoad(effects []state.Effect) {
	if len(effects) == 0 {
		return
	}
	switch last := &effects[len(effects)-1]; last.Kind {
	case state.Ended:
		r.scheduler.Contention.Forget(last.Session)
	case state.Replied, state.RepliedEtcd:
		req, size := r.st.LastWrite(), 0 // failed writes load the log too
		for i := range req.Ops {
			size += len(req.Ops[i].Data)
		}
		cost := tenant.Cost(max(operations(req), int(last.Number), len(effects[0].Changes)), size)
		r.scheduler.Contention.Observe(time.Duration(r.st.appliedAt)*time.Millisecond, last.Session, cost, func(id session.ID) string {
			if last.Kind == state.RepliedEtcd {
				return last.Detail
			}
			return r.st.NamespaceOf(id)
		})
	}
}

// abandonValues handles the large node values that changes have replaced or deleted. The tree no
// longer holds such a value, so its memory is now charged to the connections that are still sending
// it.
func (r *replica) abandonValues(changes []znode.Change) {
	for i := range changes {
		if old := changes[i].Old; old != nil && len(old.Data()) >= native.SharedValueBytes {
			r.budget.Abandon(old.Data())
		}
	}
}
