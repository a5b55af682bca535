package disk

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
)

// slowEntries is an endless log that takes a fixed time to read each entry.
type slowEntries struct {
	raftio.ILogDB
	each time.Duration
}

func (s slowEntries) IterateEntries(entries []raftpb.Entry, bytes, _, _, low, high, _ uint64) ([]raftpb.Entry, uint64, error) {
	for index := low; index < high; index++ {
		time.Sleep(s.each)
		entries, bytes = append(entries, raftpb.Entry{Index: index}), bytes+1
	}
	return entries, bytes, nil
}

func TestBoundedReadIsShortOnAnyDisk(t *testing.T) {
	const bytesMax = 64 << 20
	for each, limit := range map[time.Duration]time.Duration{
		10 * time.Microsecond: 11 * time.Millisecond,
		time.Millisecond:      20 * time.Millisecond,
		20 * time.Millisecond: 100 * time.Millisecond,
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			entries, bytes, err := boundedReadLogDB{slowEntries{each: each}}.IterateEntries(nil, 0, 1, 1, 1, 1<<20, bytesMax)
			if took := time.Since(began); err != nil || took > limit || bytes <= bytesMax {
				t.Errorf("%v per entry: took %v and reported %d bytes: %v", each, took, bytes, err)
			}
			// Dragonboat drops the last entry, and a follower must gain on one new entry per read.
			if n := len(entries); n < 3 || entries[n-1].Index != uint64(n) {
				t.Errorf("%v per entry: read %d entries, or not in order", each, n)
			}
		})
	}
}
