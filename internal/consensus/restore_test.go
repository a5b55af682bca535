package consensus

import (
	"io"
	"os"
	"testing"
)

// A restored server may begin while the others have not yet compared their backups with its own. They begin too, although it has no
// quorum and so no final answer about itself but that it has never voted.
func TestRestoredServersDoNotWaitForOneThatRuns(t *testing.T) {
	virtually(t, func(t *testing.T) {
		members := freeAddrs(t, 3)
		write := func(w io.Writer) error { return ledgerSnapshot{"before"}.WriteTo(w, nil) }
		nodes := map[uint64]*node{}
		for id := range members {
			n := newNode(t, id, members)
			if err := Restore(n.cfg, Beginning{Index: 1 << 40, Term: 1 << 32, Write: write}); err != nil {
				t.Fatal(err)
			}
			nodes[id] = n
		}
		// Server 1 has compared. The others have answered it and not asked it yet.
		if err := os.Remove((&dataDir{path: nodes[1].cfg.DataDir}).file(startingName)); err != nil {
			t.Fatal(err)
		}
		nodes[1].start(t)
		opened := make(chan error, 2)
		for _, id := range []uint64{2, 3} {
			go func() { opened <- nodes[id].open() }()
		}
		for range 2 {
			if err := <-opened; err != nil {
				t.Fatal(err)
			}
		}
		for _, n := range nodes {
			if err := n.log.Ready(t.Context()); err != nil {
				t.Errorf("server %d: %v", n.cfg.ReplicaID, err)
			}
		}
		for _, n := range nodes {
			n.stop(t)
		}
	})
}
