package consensus

import (
	"slices"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/raftpb"
)

// replayedScanBytes bounds one log read of [Log.Replayed].
const replayedScanBytes = 4 << 10

// Replayed reports whether the machine has applied every command that the local log marked as
// committed at startup. It needs no quorum.
func (l *Log) Replayed() bool {
	return l.raft.logSatisfies(func(reader dragonboat.ReadonlyLogReader) bool {
		// Raft's own entries never reach the machine, so applied may stay below the commit index.
		saved, _ := reader.NodeState()
		isCommand := func(e raftpb.Entry) bool { return e.Type != raftpb.ConfigChangeEntry && len(e.Cmd) > 0 }
		for next := l.applied.Load() + 1; next <= saved.Commit; {
			entries, err := reader.Entries(next, saved.Commit+1, replayedScanBytes)
			if err != nil || len(entries) == 0 || slices.ContainsFunc(entries, isCommand) {
				return false
			}
			next += uint64(len(entries))
		}
		return true
	})
}
