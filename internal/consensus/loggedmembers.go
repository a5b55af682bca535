package consensus

import (
	"maps"
	"slices"

	"github.com/lni/dragonboat/v4/raftpb"
)

// loggedMembers works out from a stopped replica's log which servers may be members. The log also
// holds changes that Raft rejected or never committed. To be safe, every addition counts, but a
// removal counts only if it is known to have taken effect. If a member were missed, a server could
// wrongly appear to be the only member, and could then neither start nor be recovered.
type loggedMembers struct {
	current map[uint64]string // Raft addresses by replica
	voters  map[uint64]bool
	removed map[uint64]bool
	changed uint64 // index of the last change that Raft may have accepted
	commit  uint64 // the saved commit index
}

func newLoggedMembers(founders map[uint64]string) *loggedMembers {
	l := new(loggedMembers)
	l.restore(raftpb.Membership{Addresses: founders})
	return l
}

// restore replaces the members with those of a snapshot.
func (l *loggedMembers) restore(m raftpb.Membership) {
	l.current = map[uint64]string{}
	maps.Copy(l.current, m.Addresses)
	maps.Copy(l.current, m.NonVotings)
	l.voters = map[uint64]bool{}
	for id := range m.Addresses {
		l.voters[id] = true
	}
	l.removed = map[uint64]bool{}
	maps.Copy(l.removed, m.Removed)
	l.changed = m.ConfigChangeId
}

// apply records the change in the log entry with the given index.
func (l *loggedMembers) apply(index uint64, change raftpb.ConfigChange) {
	// Raft rejects a change that was proposed before the previous one took effect.
	inOrder := change.Initialize || change.ConfigChangeId >= l.changed
	if inOrder {
		l.changed = index
	}
	switch {
	case change.Type != raftpb.RemoveNode:
		l.current[change.ReplicaID] = change.Address
		if change.Type == raftpb.AddNode {
			l.voters[change.ReplicaID] = true
		}
	case inOrder && index <= l.commit:
		delete(l.current, change.ReplicaID)
		delete(l.voters, change.ReplicaID)
		l.removed[change.ReplicaID] = true
	}
}

// without returns the current members other than self, and the set of all current and former
// members other than self.
func (l *loggedMembers) without(self uint64) (others []uint64, ever map[uint64]bool) {
	ever = maps.Clone(l.removed)
	delete(ever, self)
	for _, id := range slices.Sorted(maps.Keys(l.current)) {
		if id != self {
			others = append(others, id)
			ever[id] = true
		}
	}
	return others, ever
}
