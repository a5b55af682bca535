package consensus

import (
	"maps"
	"slices"
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"
)

func TestLoggedMembersCountOnlyEffectiveRemovals(t *testing.T) {
	remove := func(id, after uint64) raftpb.ConfigChange {
		return raftpb.ConfigChange{Type: raftpb.RemoveNode, ReplicaID: id, ConfigChangeId: after}
	}
	add := raftpb.ConfigChange{Type: raftpb.AddNonVoting, ReplicaID: 3, ConfigChangeId: 10}
	for name, tc := range map[string]struct {
		log          []raftpb.ConfigChange // from index 11
		commit       uint64
		others, ever []uint64
	}{
		"committed":            {[]raftpb.ConfigChange{remove(2, 10)}, 11, nil, []uint64{2}},
		"uncommitted":          {[]raftpb.ConfigChange{remove(2, 10)}, 10, []uint64{2}, []uint64{2}},
		"outdated":             {[]raftpb.ConfigChange{remove(2, 9)}, 11, []uint64{2}, []uint64{2}},
		"overtaken":            {[]raftpb.ConfigChange{add, remove(2, 10)}, 12, []uint64{2, 3}, []uint64{2, 3}},
		"after a confirmation": {[]raftpb.ConfigChange{remove(99, 0), remove(2, 10)}, 12, nil, []uint64{2}},
		"own, committed":       {[]raftpb.ConfigChange{remove(1, 10)}, 11, []uint64{2}, []uint64{2}},
		"own, uncommitted":     {[]raftpb.ConfigChange{remove(1, 10)}, 10, []uint64{2}, []uint64{2}},
		"uncommitted addition": {[]raftpb.ConfigChange{add}, 10, []uint64{2, 3}, []uint64{2, 3}},
	} {
		members := loggedMembers{commit: tc.commit}
		members.restore(raftpb.Membership{ConfigChangeId: 10, Addresses: map[uint64]string{1: "a", 2: "b"}})
		for i, change := range tc.log {
			members.apply(uint64(11+i), change)
		}
		others, ever := members.without(1)
		if !slices.Equal(others, tc.others) || !slices.Equal(slices.Sorted(maps.Keys(ever)), tc.ever) {
			t.Errorf("%s: got members %v of %v, want %v of %v", name, others, ever, tc.others, tc.ever)
		}
	}
}
