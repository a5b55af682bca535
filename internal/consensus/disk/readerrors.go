package disk

import (
	"fmt"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
)

// OnReadError makes the log store call f when it cannot read its entries. OnReadError must be
// called before the store is created. f must not block.
func (d *DurableIndex) OnReadError(f func(error)) { d.readFailed = f }

// readErrorLogDB reports failed reads, which a leader would silently mistake for compacted entries.
type readErrorLogDB struct {
	raftio.ILogDB
	home   string
	failed func(error) // may be nil
}

// IterateEntries implements ILogDB.
func (l readErrorLogDB) IterateEntries(entries []raftpb.Entry, size, shard, replica, low, high, maxSize uint64) ([]raftpb.Entry, uint64, error) {
	entries, size, err := l.ILogDB.IterateEntries(entries, size, shard, replica, low, high, maxSize)
	if err != nil && l.failed != nil {
		l.failed(fmt.Errorf("the log in %s is damaged near entry %d: %w", l.home, low, err))
	}
	return entries, size, err
}
