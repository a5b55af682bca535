package server

import (
	"math/rand/v2"
	"testing"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/etcd/keyspace"
	"github.com/coxswain-io/coxswain/internal/etcd/kv"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/internal/test/poll"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Whatever other servers' clients create and delete again, a leak gets exactly the headroom.
func TestObserverHeadroomModel(t *testing.T) {
	const initial, writeBytesMax = 50 << 20, 64 << 10
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		var h observerHeadroom
		h.applied(false, 0, initial)
		h.full.Store(true)
		var leaked, others int64
		for range 2000 {
			before, own := initial+leaked+others, random.IntN(2) == 0
			if _, admitted := h.left(); own && admitted {
				leaked += random.Int64N(writeBytesMax)
			} else if !own {
				others = random.Int64N(2 * observerHeadroomBytesMin)
			}
			h.applied(own, before, initial+leaked+others)
		}
		if leaked < observerHeadroomBytesMin || leaked > observerHeadroomBytesMin+writeBytesMax {
			t.Errorf("seed %d: the leak took %d bytes", seed, leaked)
		}
		h.applied(false, initial+leaked+others, initial)
		if forData, _ := h.left(); !forData {
			t.Errorf("seed %d: no headroom after the leaked nodes have expired", seed)
		}
	}
}

func TestLeakOnFullObserverIsBoundedBesideOtherWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, func(c *Config) { c.freeDisk = func(string) (uint64, error) { return 1, nil } })
		if err := s.setObserves(t.Context(), 1, true); err != nil {
			t.Fatal(err)
		}
		p := open(t, s)
		poll.Eventually(t, "the cluster accepts writes", func() (accepts bool) {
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
