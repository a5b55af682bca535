package raftcheck

import (
	"strings"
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

// Replica 1 has offered entry 1 in term 1, and replica 2 serves a read without it.
func TestReadMayMissOnlyLostOffer(t *testing.T) {
	for name, test := range map[string]struct {
		leaderTerm, entryTerm uint64 // of replicas 2 and 3 afterwards
		legal                 bool
	}{
		"term continues": {1, 1, false},
		"offer survives": {2, 1, false},
		"offer is lost":  {2, 2, true},
	} {
		var violation error
		c := New(func(err error) { violation = err }, func(Event, uint64) {})
		c.configs[0].voters = map[uint64]bool{1: true, 2: true, 3: true}
		c.appended(1, 1, []raftpb.Entry{{Index: 1, Term: 1, Cmd: []byte("x")}})
		c.disk(1).offer = entryID{1, 1}
		check := c.ExpectRead(2)
		c.disk(2).Term = test.leaderTerm
		check(0)
		for _, id := range []uint64{2, 3} {
			c.appended(id, test.leaderTerm, []raftpb.Entry{{Index: 1, Term: test.entryTerm, Cmd: []byte("x")}, {Index: 2, Term: test.leaderTerm}})
		}
		c.Applies(2, 2)
		if (violation == nil) != test.legal || violation != nil && !strings.HasPrefix(violation.Error(), "R10: ") {
			t.Errorf("%s: %v", name, violation)
		}
	}
}
