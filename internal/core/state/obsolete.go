package state

import "github.com/coxswain-io/coxswain/znode"

// ObsoleteUse is a request that [LevelFloor] accepts and [LevelNewest] rejects.
type ObsoleteUse struct {
	TimeMS int64 // the proposer's wall clock; 0 if there has been no such request
	znode.Obsolete
}

// LatestObsoleteUse returns the latest obsolete use that this replica has applied. It is not part
// of the replicated state, and snapshots omit it.
func (s *State) LatestObsoleteUse() ObsoleteUse { return s.obsolete }

// noteObsoleteWrite follows a client's transaction. A failed one does not delay the raise, because
// its client loses nothing by it.
func (s *State) noteObsoleteWrite(failed *znode.Error) {
	if o := s.tree.TakeObsolete(); o.What != "" && failed == nil {
		s.obsolete = ObsoleteUse{s.header.TimeMS, o}
	}
}
