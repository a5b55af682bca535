package budget

import (
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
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
	for priority, want := range []int{Ordinary: 400, Burst: 410, Connect: 415, Restore: 430, Resume: 435, Repair: 440} {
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

func TestClaimsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Pool
		for _, end := range []func(){func() { p.Forget(1) }, func() { time.Sleep(time.Minute + 1) }} {
			p.Configure(640*mib, 420*mib, false)
			h := p.NewHolder("", nil)
			h.Identify(1, time.Minute)
			fill(h, Ordinary)
			h.Vacate()
			h.Close()
			if u := p.Usage(); u.Committed != 640*mib/claimsShare {
				t.Errorf("%d MiB are withheld", u.Committed/mib)
			}
			end()
			p.Configure(640*mib, 420*mib, false)
			if u := p.Usage(); u.Committed != 0 || len(p.accounts) != 0 {
				t.Errorf("%d bytes and %d accounts remain", u.Committed, len(p.accounts))
			}
		}
	})
}

func TestClaimsOfAllNamespacesAreBoundedTogether(t *testing.T) {
	var p Pool
	p.Configure(640*mib, 420*mib, true)
	for namespace, n := range map[string]int{"a": 100 * mib, "b": 100 * mib, "c": 8 * mib} {
		h := p.NewHolder(namespace, nil)
		h.Identify(namespace, time.Hour)
		if err := h.Charge(n, Ordinary); err != nil {
			t.Fatal(err)
		}
		h.Vacate()
	}
	p.Configure(640*mib, 420*mib, true)
	for namespace, want := range map[string]int64{"a": 60, "b": 60, "c": 8} {
		if got := p.accounts[namespace].committed / mib; got != want {
			t.Errorf("%s withholds %d MiB, want %d", namespace, got, want)
		}
	}
	p.Forget("a")
	p.Configure(640*mib, 420*mib, true)
	if got := p.accounts["b"].committed / mib; got != 100 {
		t.Errorf("without a's claim, b withholds %d MiB, want 100", got)
	}
}

func TestClaimsDoNotRegainMemoryThatOthersTook(t *testing.T) {
	var p Pool
	p.Configure(640*mib, 420*mib, true)
	holders := []*Holder{p.NewHolder("a", nil), p.NewHolder("b", nil)}
	for i, h := range holders {
		h.Identify(i, time.Hour)
		if err := h.Charge(128*mib, Ordinary); err != nil {
			t.Fatal(err)
		}
		h.Yield(0)
	}
	p.Configure(640*mib, 420*mib, true) // each keeps half
	for _, namespace := range []string{"c", "d", "e", "f"} {
		fill(p.NewHolder(namespace, nil), Repair)
	}
	for i, h := range holders {
		if got := fill(h, Ordinary); got < 64 {
			t.Errorf("client %d got back %d MiB, less than was withheld for it", i, got)
		}
		p.Forget(i)
		p.Configure(640*mib, 420*mib, true)
	}
	if held := p.Held(Resident) / mib; held > 440 {
		t.Errorf("clients take %d MiB, more than the pool and the reserve", held)
	}
}

func TestSmallYieldsDoNotRenewLargeClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Pool
		p.Configure(640*mib, 420*mib, false)
		h := p.NewHolder("", nil)
		h.Identify(1, time.Minute)
		fill(h, Ordinary)
		for range 10 {
			h.Yield(mib)
			if err := h.Charge(2*mib, Restore); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
			p.Configure(640*mib, 420*mib, false)
		}
		if u := p.Usage(); u.Committed != 2*mib {
			t.Errorf("%d MiB are committed", u.Committed/mib)
		}
	})
}

// modelClient is a session in [TestAdmissionModel].
type modelClient struct {
	namespace string
	holder    *Holder // nil while disconnected
	has, had  int     // bytes now, and before it yielded them
}

// Clients come, grow, leave and return while the data grows and shrinks as a server would allow it.
func TestAdmissionModel(t *testing.T) {
	const (
		limit    = 256 * mib
		capacity = limit/3*2 + limit/16 // without data
		reserve  = limit / 16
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
		var data, yieldedAtConfigure int64
		returned, overflowed := 0, false
		for step := range 1500 {
			id := rng.IntN(len(clients))
			c := &clients[id]
			var resident, yielded int64
			for _, other := range clients {
				resident += int64(other.has)
				yielded += int64(other.had - other.has)
			}
			// Other work may take what claims beyond their share cover, even if they shrink again.
			overflowed = max(yielded, yieldedAtConfigure) > limit/claimsShare || overflowed && p.Usage().Committed < resident+yielded
			if c.holder == nil {
				c.holder = p.NewHolder(c.namespace, nil)
				c.holder.Identify(id, time.Hour)
			}
			switch action := rng.IntN(12); {
			case c.had > c.has && action < 8:
				err := c.holder.Charge(c.had, Ordinary)
				if err == nil {
					c.has = c.had
					returned++
				} else if !overflowed {
					t.Fatalf("seed %d, step %d: a returning client is rejected: %v", seed, step, err)
				}
			case action < 7:
				more, priority := rng.IntN(1024)*Quantum, Priority(rng.IntN(int(Always)))
				err := c.holder.Charge(c.has+more, priority)
				if err == nil {
					c.has += more
					c.had = c.has
				} else if !shared && data+resident+int64(more) <= limit/100*49 {
					t.Fatalf("seed %d, step %d: rejected with half of the limit free", seed, step)
				}
			case action == 8:
				c.has = rng.IntN(c.has/Quantum+1) * Quantum
				c.holder.Yield(c.has)
			case action == 9:
				c.holder.Vacate()
				c.holder.Close()
				c.holder, c.has = nil, 0
				if rng.IntN(3) == 0 {
					p.Forget(id)
					c.had = 0
				}
			case action >= 10:
				usage := p.Usage()
				dataMax := capacity - max(usage.Committed-usage.Overdraft, limit/16)
				data = min(max(data+rng.Int64N(32*mib)-14*mib, 0), max(dataMax, data))
				p.Configure(limit, capacity-data, shared)
				yieldedAtConfigure = yielded
			}
			if total := data + p.Held(Resident); total > capacity+reserve {
				t.Fatalf("seed %d, step %d: data and clients take %d MiB", seed, step, total/mib)
			}
		}
		for id, c := range clients {
			if c.holder != nil {
				c.holder.Close()
			}
			p.Forget(id)
		}
		if p.total() != 0 || p.committed != 0 || p.overdraft.Load() != 0 || len(p.accounts) != 0 || returned == 0 {
			t.Errorf("seed %d: after %d returns, %+v and %d accounts remain", seed, returned, p.Usage(), len(p.accounts))
		}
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
