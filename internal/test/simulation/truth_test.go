package simulation

import (
	"testing"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/session"
)

// opened is an entry that renews the lease of a server and opens a session there; each has another number.
func opened(number uint64) []byte {
	var b state.Batch
	b.Beat(number, false)
	b.Open(number, session.Secret{1}, 4000, "", nil)
	return b.Entry(nil, state.Header{Server: 1, Boot: 1, Number: number, TimeMS: 1})
}

func TestReplayComparesEveryEntry(t *testing.T) {
	truth := newTruth(state.New(), func(err error) { t.Error(err) })
	var entries []consensus.Entry
	for i := range uint64(9) {
		entries = append(entries, consensus.Entry{Index: i + 1, Cmd: opened(i + 1)})
		truth.apply(entries[i].Cmd)
	}
	for stride := 1; stride <= len(entries); stride++ {
		if err := replay(entries, truth.digests, stride); err != nil {
			t.Errorf("stride %d: %v", stride, err)
		}
	}
	truth.digests[4]++
	if replay(entries, truth.digests, 3) == nil {
		t.Error("a wrong digest goes unnoticed")
	}
}
