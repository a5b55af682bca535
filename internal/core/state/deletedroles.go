package state

import (
	"slices"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/revocation"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/znode"
)

// dropDeletedRoles removes the roles that s.changes delete from their users, as part of the same
// transaction. A later role of the same name would otherwise inherit the members. guard may be nil.
func (s *State) dropDeletedRoles(guard *accessGuard) {
	var roles []string
	for i := range s.changes {
		c := &s.changes[i]
		if c.New == nil && nodepath.Parent(c.Path) == access.RoleRoot && s.tree.Get(c.Path) == nil {
			roles = append(roles, nodepath.Name(c.Path))
		}
	}
	if roles == nil || !s.has(feature.RoleDeletes) {
		return
	}
	var sets []znode.Op
	s.tree.Children(access.UserRoot, "", func(_ string, user *znode.Node) bool {
		var revoked []string
		data := revocation.Strip(user.Path(), user.Data(), func(right string) bool {
			drops := slices.ContainsFunc(roles, func(role string) bool { return right == revocation.OfRecord(user.Path())+" role "+role })
			if drops {
				revoked = append(revoked, right)
			}
			return drops
		})
		if revoked != nil {
			sets = append(sets, znode.Op{Kind: znode.OpSet, Path: user.Path(), Data: data})
		}
		if guard != nil {
			_ = guard.record(user.Path(), revoked...) // if the list is full, the role itself is still revoked
		}
		return true
	})
	txn := s.txn(0)
	txn.Caller = s.callers.table.StrictCaller(access.Identity{Super: true})
	for i := range sets {
		_, s.changes, _ = s.tree.Apply(txn, sets[i:i+1], nil, s.changes) // a record that shrinks meets no limit
	}
}
