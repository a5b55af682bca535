package state

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// TestFullClusterRejectsOnlyGrowth compares random transactions with a model of their net growth.
func TestFullClusterRejectsOnlyGrowth(t *testing.T) {
	for rejection, exhaust := range map[wire.Code]func(*cluster){
		wire.CodeNoSpace: func(c *cluster) { c.do(func(b *Batch) { b.Beat(c.beats+1, true) }) },
		wire.CodeQuotaExceeded: func(c *cluster) {
			q := access.Quota{Path: "/app"}
			q.Nodes.Hard, q.Bytes.Hard = 1, 1
			c.s.tree.SetQuotas([]access.Quota{q})
		},
	} {
		rng, c := rand.New(rand.NewPCG(1, 0)), newClosedCluster(t)
		sizes := [2]int{1000, 1000}
		c.must(made("/app/0", strings.Repeat("x", sizes[0])), made("/app/1", strings.Repeat("x", sizes[1])))
		exhaust(c)
		for range 200 {
			ops, next := []znode.Op{made("/app/held", "")}, sizes
			for i := range next {
				next[i] += rng.IntN(5) - 2
				ops = append(ops, znode.Op{Kind: znode.OpSet, Path: fmt.Sprint("/app/", i), Data: make([]byte, next[i])})
			}
			want := rejection
			if rng.IntN(4) > 0 {
				ops = append(ops, znode.Op{Kind: znode.OpDelete, Path: "/app/held"})
				if next[0]+next[1] <= sizes[0]+sizes[1] {
					want, sizes = wire.CodeOK, next
				}
			}
			if got, _ := c.ask(c.admin, wire.Request{Kind: wire.Multi, Ops: ops}); got != want {
				t.Fatalf("%d operations, sizes %v to %v: %v, want %v", len(ops), sizes, next, got, want)
			}
		}
		c.must(made(access.Root, access.Required), made(access.UserRoot+"/new", ""))
		c.must(znode.Op{Kind: znode.OpMoveTree, Path: "/app/0", To: "/app/renamed"})
	}
}

func TestCapacityStopsCopiesWithinOneEntry(t *testing.T) {
	const size, capacity = 100_000, 550_000
	r := newReplicaAt(t, LevelNewest)
	id := r.open(5000)
	r.write(id, wire.Create, 1, made("/a", strings.Repeat("x", size)))
	r.do(func(b *Batch) {
		b.SetCapacity(capacity)
		for i := range session.Seq(10) {
			b.Write(id, 0, wire.CodeOK, request(wire.CopyTree, 2+i, znode.Op{Kind: znode.OpCopyTree, Path: "/a", To: fmt.Sprint("/", i)}))
		}
	})
	footprint := r.s.tree.Footprint()
	if r.load(r.save()); r.s.tree.Len() != capacity/size || r.s.tree.Footprint() != footprint {
		t.Errorf("%d nodes; footprint %d, after a restart %d", r.s.tree.Len(), footprint, r.s.tree.Footprint())
	}
}
