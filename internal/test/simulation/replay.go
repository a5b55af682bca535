package simulation

import (
	"bytes"
	"fmt"
	"sync"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/core/state"
)

// replay checks that snapshots lose nothing. It applies entries to an empty state, and replaces
// that with a restored snapshot of itself after every stride entries. Each snapshot is written only
// after the state has moved on. digests are those of a replica that never restored one.
func replay(entries []consensus.Entry, digests []uint64, stride int) error {
	apply := func(st *state.State, from int) error {
		for i := from; i < min(from+stride, len(entries)); i++ {
			_, commands := st.Begin(bytes.Clone(entries[i].Cmd))
			for range commands {
				st.Step()
			}
			if st.Digest() != digests[i] {
				return fmt.Errorf("the state differs at index %d after a snapshot at index %d", entries[i].Index, entries[from].Index-1)
			}
		}
		return nil
	}
	st := state.New()
	for from := 0; from < len(entries); from += stride {
		snapshot := st.Snapshot()
		if err := apply(st, from); err != nil {
			return err
		}
		var written bytes.Buffer
		err := snapshot.WriteTo(&written, new(sync.Mutex), nil)
		snapshot.Close()
		if err == nil {
			st, err = state.Restore(&written)
		}
		if err == nil {
			err = apply(st, from)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
