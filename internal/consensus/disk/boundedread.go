package disk

import (
	"math"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
)

// boundedReadLogDB limits one read of the log to replayBytesMax bytes and replayTimeMax. Dragonboat
// asks for up to 64 MiB at startup and for a lagging follower, and commits nothing until the read
// returns.
type boundedReadLogDB struct{ raftio.ILogDB }

// IterateEntries implements ILogDB. If it stops early, it returns a size above bytesMax, which is
// how the underlying store also signals that more entries follow. Dragonboat then drops the last
// returned entry unless it is the only one.
func (l boundedReadLogDB) IterateEntries(entries []raftpb.Entry, bytes, shard, replica, low, high, bytesMax uint64) ([]raftpb.Entry, uint64, error) {
	// Pass through reads that are small already, and those that need all entries.
	if bytesMax <= replayBytesMax || bytesMax == math.MaxUint64 {
		return l.ILogDB.IterateEntries(entries, bytes, shard, replica, low, high, bytesMax)
	}
	began := time.Now()
	for most := uint64(replayStepEntriesMin); ; most = min(2*most, replayStepEntriesMax) {
		had, step := len(entries), min(high-low, most)
		var err error
		entries, bytes, err = l.ILogDB.IterateEntries(entries, bytes, shard, replica, low, low+step, replayBytesMax)
		read := uint64(len(entries) - had)
		low += read
		switch {
		case err != nil || low == high || read < step && bytes <= replayBytesMax:
			return entries, bytes, err
		case bytes > replayBytesMax || time.Since(began) >= replayTimeMax:
			return entries, bytesMax + 1, nil
		}
	}
}
