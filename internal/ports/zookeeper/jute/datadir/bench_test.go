package datadir

import (
	"fmt"
	"testing"
)

// BenchmarkLoad reads a hundred thousand nodes of 100 bytes, and as many transactions behind the snapshot.
func BenchmarkLoad(b *testing.B) {
	const n = 100_000
	nodes := []stored{{path: "/dir", list: openList}}
	var changes []change
	for i := range n {
		nodes = append(nodes, stored{path: fmt.Sprintf("/dir/node-%07d", i), data: make([]byte, 100), list: openList})
		changes = append(changes, set(nodes[i+1].path, "new data", 1))
	}
	f := files{"snapshot.0": snapshot(nodes...), "log.1": logFile(1, changes...)}
	b.SetBytes(int64(len(f["snapshot.0"]) + len(f["log.1"])))
	b.ReportAllocs()
	for b.Loop() {
		if tree, err := f.load(); err != nil || tree.Len() != n+2 {
			b.Fatal(err)
		}
	}
}
