package state

import (
	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/znode"
)

// raiseSecured applies [Batch.RaiseSecured]. Logins become required in the same command that lets
// the cluster serve clients, so no client ever finds it open.
func (s *State) raiseSecured(from, to Level, cluster ClusterID, admin string) {
	wasNew := s.IsNew()
	s.raise(from, to, cluster)
	if !wasNew || !s.has(feature.SecuredStart) {
		return
	}
	ops := []znode.Op{{Kind: znode.OpCreate, Path: access.Root, Data: []byte(access.Required), Flags: znode.CreateParents}}
	if access.CheckName(admin) == nil {
		record := access.UserRecord{Roles: []string{access.AdminRole}}
		ops = append(ops, znode.Op{Kind: znode.OpCreate, Path: nodepath.Join(access.UserRoot, admin), Data: []byte(record.String()), Flags: znode.CreateParents})
	}
	s.commitAsService(ops...)
}

// commitAsService applies ops as an administrator, without limits. They have no effect if one of
// them fails, as a create does if its node exists.
func (s *State) commitAsService(ops ...znode.Op) (failed *znode.Error) {
	txn := s.txn(0)
	txn.Caller = s.callers.table.StrictCaller(access.Identity{Super: true})
	s.results, s.changes, failed = s.tree.Apply(txn, ops, s.results, s.changes)
	if failed == nil {
		s.commit(txn, s.changes)
	}
	return failed
}
