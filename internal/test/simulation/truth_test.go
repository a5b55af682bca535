package simulation

import (
	"slices"
	"testing"

	"github.com/coxswain-io/coxswain/server/consensus"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// opened is an entry that renews the lease of a server and opens a session there; each has another number.
func opened(number uint64) []byte {
	var b state.Batch
	b.Beat(number, false)
	b.Open(number, session.Secret{1}, 4000, "", nil)
	return b.Entry(nil, state.Header{Server: 1, Boot: 1, Number: number, TimeMS: 1})
}

// TestTruthTellsExpiries: the end of a session is told at the entry that decides it, and only if nobody has asked for it.
func TestTruthTellsExpiries(t *testing.T) {
	var told []session.ID
	truth := newTruth()
	truth.broken = func(err error) { t.Error(err) }
	truth.expires = func(id session.ID, _ znode.Zxid) { told = append(told, id) }
	var end state.Batch
	end.Expire(1, 1)
	end.Expire(7, 1) // there is none
	truth.apply(opened(1))
	truth.apply(end.Entry(nil, state.Header{Server: 1, Boot: 1, Number: 2, TimeMS: 2}))
	if !slices.Equal(told, []session.ID{1}) {
		t.Errorf("the ends of %v were told, want that of 1, once", told)
	}
}

func TestReplay(t *testing.T) {
	var entries []consensus.Entry
	for i := range uint64(9) {
		entries = append(entries, consensus.Entry{Index: i + 1, Cmd: opened(i + 1)})
	}
	want, _, err := replay(entries, 0)
	if err != nil {
		t.Fatal(err)
	}
	for cut := range len(entries) + 1 {
		whole, restored, err := replay(entries, cut)
		if err != nil || whole != want || restored != want {
			t.Errorf("cut after %d: %x, %x, %v, want %x", cut, whole, restored, err, want)
		}
	}
	if shorter, _, _ := replay(entries[1:], 0); shorter == want {
		t.Error("a log without its first entry gives the same digest")
	}
}
