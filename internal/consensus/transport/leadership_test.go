package transport

import (
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"
)

// pendingRemoval is a [Leadership] whose log store has seen a removal at this index.
type pendingRemoval uint64

func (pendingRemoval) Transfer(uint64)         {}
func (pendingRemoval) AwaitTransfer()          {}
func (pendingRemoval) Campaign(uint64, uint64) {}
func (pendingRemoval) Heir() uint64            { return 0 }
func (p pendingRemoval) OwnRemoval() uint64    { return uint64(p) }

func TestOwnRemovalIsSentOnlyOnceGuarded(t *testing.T) {
	const sender, index = 2, 10
	for name, c := range map[string]struct {
		removed, commit uint64
		guarded         pendingRemoval
		sent            bool
	}{
		"not saved yet":           {removed: sender, commit: index - 1},
		"an earlier one is saved": {removed: sender, commit: index - 1, guarded: index - 2},
		"saved":                   {removed: sender, commit: index - 1, guarded: index, sent: true},
		"committed and rejected":  {removed: sender, commit: index, sent: true},
		"another member":          {removed: 3, commit: index - 1, sent: true},
	} {
		t.Run(name, func(t *testing.T) {
			change := raftpb.ConfigChange{Type: raftpb.RemoveNode, ReplicaID: c.removed}
			removal := message(raftpb.Replicate, "")
			removal.LogIndex, removal.Commit = index-1, c.commit
			removal.Entries = []raftpb.Entry{{Type: raftpb.ConfigChangeEntry, Index: index, Cmd: raftpb.MustMarshal(&change)}}
			// A proposal follows on the same lane, so it arrives first only if the append is dropped.
			in := sendFromReplica2(t, func(cfg *Config) { cfg.Leadership = c.guarded }, removal, message(raftpb.Propose, "x"))
			first := (<-in.batches).Requests[0].Type
			if sent := first == raftpb.Replicate; sent != c.sent {
				t.Errorf("sent = %t, want %t", sent, c.sent)
			}
		})
	}
}
