package raftcheck

import (
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"
)

// Entry 1 is from term 1 and was committed in term 3, without replica 4.
func TestOnlyDeposedLeaderMayOverwriteCommittedEntry(t *testing.T) {
	for term, legal := range map[uint64]bool{2: true, 3: false, 4: false} {
		var violation error
		c := New(func(err error) { violation = err }, func(Event, uint64) {})
		c.appended(4, 1, []raftpb.Entry{{Index: 1, Term: 1}})
		c.committed, c.settledIn = append(c.committed, 1), append(c.settledIn, 3)
		if c.appended(4, term, []raftpb.Entry{{Index: 1, Term: term}}); (violation == nil) != legal {
			t.Errorf("an overwrite in term %d: %v", term, violation)
		}
	}
}
