package state

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// OnlyQuotas reports whether req does nothing but create, read, set and delete quota records.
//
// Since [feature.OpenQuotas], a cluster that has no users and requires no login accepts such a
// request from an anonymous native client, because it might have no administrator. The state cannot
// tell whether a server is configured with a super user, so such a server must reject the request
// itself instead of proposing it.
func OnlyQuotas(req *wire.Request) bool {
	for i := range req.Ops {
		op := &req.Ops[i]
		plain := op.Kind == znode.OpCreate || op.Kind == znode.OpRead || op.Kind == znode.OpSet || op.Kind == znode.OpDelete
		if !plain || !access.Reserved(op.Path) || !access.IsQuota(op.Path) {
			return false
		}
	}
	return len(req.Ops) > 0 && req.Kind != wire.Txn
}

// permitOpenQuotas lets txn run with super-user permissions if it is an anonymous request that only
// manages quotas, in a cluster without users. See [OnlyQuotas].
func (s *State) permitOpenQuotas(id session.ID, txn *znode.Txn) {
	if !s.has(feature.OpenQuotas) || txn.ZooKeeper || !s.callers.table.Unrestricted() || !OnlyQuotas(&s.request) {
		return
	}
	if who := s.IdentityOf(id); who.User == "" && !who.Super {
		txn.Caller = s.callers.table.StrictCaller(access.Identity{Super: true})
		txn.LimitReserved = true
	}
}
