package state

import (
	"github.com/coxswain-io/coxswain/internal/core/deletions"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/znode"
)

// Deletions returns the record of deletions, or nil below [feature.Breaks]. It must not be modified.
func (s *State) Deletions() *deletions.Record {
	if !s.has(feature.Breaks) {
		return nil
	}
	return &s.deletions
}

// recordDeletions records the nodes that the newest transaction has deleted.
func (s *State) recordDeletions(changes []znode.Change) {
	if !s.has(feature.Breaks) {
		return
	}
	if s.has(feature.BulkDeletes) && s.deletions.AddMany(changes, s.zxid) {
		return
	}
	for i := range changes {
		switch c := &changes[i]; {
		case c.New != nil:
		case s.has(feature.Heads) && rootAround(c.Path) != "":
			// The node may be an etcd key. Record its whole path, because an etcd watch may need to
			// replay the deletion.
			s.deletions.AddWhole(c.Path, s.zxid)
		default:
			s.deletions.Add(c.Path, s.zxid)
		}
	}
}

// recordMetadata records that the newest transaction changed the ACLs or counters of some nodes.
// before holds their previous versions. Since [feature.Breaks], their paths are also added to
// s.deletions.
func (s *State) recordMetadata(before []*znode.Node) {
	s.replacedACLs, s.replacedAt = before, s.zxid
	if !s.has(feature.Breaks) {
		return
	}
	for _, n := range before {
		s.deletions.Add(n.Path(), s.zxid)
	}
}

// forgetDeletions marks the deletion history of the subtree at root as unknown up to the current
// zxid.
func (s *State) forgetDeletions(root string) {
	if s.has(feature.Breaks) && s.zxid > 0 {
		s.deletions.Forget(root, s.zxid)
	}
}
