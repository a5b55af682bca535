package budget

import (
	"errors"
	"math/rand/v2"
	"testing"
)

// fill charges h until it is rejected, and returns the MiB that it then has.
func fill(h *Holder, priority Priority) int {
	n := int(h.used[Resident].Load())
	for h.Charge(n+mib, priority) == nil {
		n += mib
	}
	return n / mib
}

func TestPrioritiesAreRejectedInOrder(t *testing.T) {
	var p Pool
	p.Configure(640*mib, 420*mib, false)
	h := p.NewHolder("", nil)
	for priority, want := range []int{Ordinary: 400, Burst: 410, Connect: 415, Contend: 420, Restore: 430, Resume: 435, Repair: 440} {
		if got := fill(h, Priority(priority)); got != want {
			t.Errorf("priority %d reached %d MiB, want %d", priority, got, want)
		}
	}
	if err := h.Charge(700*mib, Always); err != nil {
		t.Error(err)
	}
}

func TestNamespacesLeaveMemoryForEachOther(t *testing.T) {
	var p Pool
	p.Configure(640*mib, 420*mib, true)
	greedy, other := p.NewHolder("a", nil), p.NewHolder("b", nil)
	if ordinary, restored := fill(greedy, Ordinary), fill(greedy, Restore); ordinary != 300 || restored != 322 {
		t.Errorf("the first namespace got %d and %d MiB", ordinary, restored)
	}
	if ordinary, restored := fill(other, Ordinary), fill(other, Restore); ordinary != 75 || restored != 81 {
		t.Errorf("the second namespace got %d and %d MiB", ordinary, restored)
	}
	if full, ok := errors.AsType[*Full](greedy.Charge(323*mib, Restore)); !ok || full.Namespace != "a" {
		t.Errorf("got %v", full)
	}
}

// modelClient is a session in [TestAdmissionModel].
type modelClient struct {
	namespace string
	holder    *Holder // nil while disconnected
	has       int     // bytes
	holdsLock bool
}

// Clients come, grow, leave and return while the data grows and shrinks as a server would allow it.
func TestAdmissionModel(t *testing.T) {
	const (
		limit      = 256 * mib
		capacity   = limit/3*2 + limit/16 // without data
		reserve    = limit / 16
		connection = mib / 2 // all clients together need less than the share for returning holders
	)
	for seed := range uint64(40) {
		rng, shared := rand.New(rand.NewPCG(seed, 0)), seed%2 == 1
		var p Pool
		p.Configure(limit, capacity, shared)
		clients := make([]modelClient, 40)
		for i := range clients {
			if shared {
				clients[i].namespace = string(rune('a' + i%3))
			}
		}
		var data int64
		rejections := 0
		for step := range 1500 {
			c := &clients[rng.IntN(len(clients))]
			var resident int64
			for _, other := range clients {
				resident += int64(other.has)
			}
			switch action := rng.IntN(12); {
			case c.holder == nil:
				c.holder = p.NewHolder(c.namespace, nil)
				if c.holdsLock {
					c.has = connection
					if err := c.holder.Charge(c.has, p.ReturningHolder()); err != nil {
						t.Fatalf("seed %d, step %d: a returning holder is rejected: %v", seed, step, err)
					}
				}
			case action < 8:
				more, priority := rng.IntN(1024)*Quantum, Priority(rng.IntN(int(Always)))
				if c.holder.Charge(c.has+more, priority) == nil {
					c.has += more
					c.holdsLock = true
					break
				}
				rejections++
				if !shared && data+resident+int64(more) <= capacity-limit/WithheldShare {
					t.Fatalf("seed %d, step %d: rejected although the pool has room", seed, step)
				}
			case action == 8:
				c.has = rng.IntN(c.has/Quantum+1) * Quantum
				_ = c.holder.Charge(c.has, Ordinary)
			case action == 9:
				c.holder.Vacate()
				c.holder.Close()
				c.holder, c.has = nil, 0
			default:
				dataMax := capacity - max(resident-p.Usage().Overdraft, limit/16)
				data = min(max(data+rng.Int64N(32*mib)-14*mib, 0), max(dataMax, data))
				p.Configure(limit, capacity-data, shared)
			}
			if total := data + p.Held(Resident); total > capacity+reserve+limit/returningShare {
				t.Fatalf("seed %d, step %d: data and clients take %d MiB", seed, step, total/mib)
			}
		}
		for _, c := range clients {
			if c.holder != nil {
				c.holder.Close()
			}
		}
		if p.total() != 0 || p.overdraft.Load() != 0 || p.forced != 0 || len(p.accounts) != 0 || rejections == 0 {
			t.Errorf("seed %d: after %d rejections, %+v and %d accounts remain", seed, rejections, p.Usage(), len(p.accounts))
		}
	}
}

func TestReturningHoldersAreBounded(t *testing.T) {
	var p Pool
	p.Configure(640*mib, 420*mib, false)
	fill(p.NewHolder("", nil), Repair)
	returned := 0
	for p.NewHolder("", nil).Charge(mib, p.ReturningHolder()) == nil {
		returned++
	}
	if want := 640 / returningShare; returned != want {
		t.Errorf("holders took %d MiB beyond the reserve, want %d", returned, want)
	}
}

func TestAlwaysNeitherShrinksNorGrowsTheReserve(t *testing.T) {
	var p Pool
	p.Configure(640*mib, 420*mib, false)
	h := p.NewHolder("", nil)
	fill(h, Ordinary)
	for range 3 {
		exempt := p.NewHolder("", nil)
		_ = exempt.Charge(50*mib, Always)
		during := fill(h, Repair)
		exempt.Close()
		if after := fill(h, Repair); during != 440 || after != 440 {
			t.Fatalf("reached %d MiB and then %d, want 440", during, after)
		}
	}
}
