package server

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// The headroom in use equals the observer's own nodes, regardless of which server deletes them.
func TestObserverHeadroomModel(t *testing.T) {
	random, tree := rand.New(rand.NewPCG(1, 0)), znode.NewTree()
	var h observerHeadroom
	h.full.Store(true)
	ownBytes := map[string]int64{}
	for zxid := range znode.Zxid(2000) {
		own, path := random.IntN(2) == 0, fmt.Sprint("/", random.IntN(20))
		op := znode.Op{Kind: znode.OpCreate, Path: path, Data: make([]byte, random.IntN(100))}
		if tree.Get(path) != nil {
			op.Kind = znode.OpDelete
			delete(ownBytes, path)
		} else if own {
			ownBytes[path] = znode.NodeFootprint(path, int64(len(op.Data)))
		}
		_, changes, err := tree.Apply(znode.Txn{Zxid: zxid + 1}, []znode.Op{op}, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		h.observe(own, []state.Effect{{Kind: state.Changed, Changes: changes}})
		var want int64
		for _, bytes := range ownBytes {
			want += bytes
		}
		if got := h.used.Load(); got != want || len(h.added) != len(ownBytes) {
			t.Fatalf("step %d: %d bytes in %d nodes, want %d in %d", zxid, got, len(h.added), want, len(ownBytes))
		}
	}
	h.full.Store(false)
	h.observe(false, nil)
	if used := h.used.Load(); used != 0 {
		t.Errorf("%d bytes are in use after the shortage", used)
	}
}

func TestLeakOnFullObserverIsBoundedBesideOtherWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, func(c *Config) { c.freeDisk = func(string) (uint64, error) { return 1, nil } })
		if err := s.setObserves(t.Context(), 1, true); err != nil {
			t.Fatal(err)
		}
		p := open(t, s)
		testkit.Eventually(t, "the cluster accepts writes", func() (accepts bool) {
			s.replica.read(func(st *store) { accepts = !st.Sessions().LowDisk() })
			return accepts
		})
		// leak adds half of the headroom, between entries that have no capacity, like those of a voter.
		leak := func(op znode.Op) {
			op.Kind, op.Path, op.Data = znode.OpCreate, "/n", make([]byte, 4000)
			batch := wire.Request{Kind: wire.Multi}
			for range 50 {
				batch.Ops = append(batch.Ops, op)
			}
			for range 10 {
				p.done(batch)
				var b state.Batch
				put := kv.Op{Kind: kv.Put, Span: kv.Span{Key: "other"}}
				b.Etcd(s.etcd.writes.Add(1), 1, new(access.Identity), keyspace.Root(""), put.Append(nil))
				if err := s.submit(t.Context(), &b); err != nil {
					t.Fatal(err)
				}
			}
			p.ask(batch)
		}
		leak(znode.Op{Mode: znode.ModePersistentSequentialTTL, TTLMS: 3_600_000})
		p.want("11 NoSpace")
		leak(znode.Op{Mode: znode.ModeEphemeralSequential})
		p.want("22 NoSpace")
		p.done(setTo("/n0000000000", "smaller"))
	})
}
