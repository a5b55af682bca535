package budget

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

func newPool(capacity int64) *Pool {
	p := new(Pool)
	p.Configure(capacity, capacity, true)
	return p
}

func TestPinnedBufferIsChargedOnce(t *testing.T) {
	p, value := newPool(100*mib), make([]byte, mib)
	for range 1000 {
		p.NewHolder("a", func() { t.Error("evicted") }).Pin(value)
	}
	if n := p.Held(Output); n != mib {
		t.Errorf("%d bytes are held", n)
	}
}

func TestWaiterOutlastsStalledHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(100 * mib)
		stalled, slow, waiter := p.NewHolder("a", func() {}), p.NewHolder("a", func() {}), p.NewHolder("a", func() {})
		stalled.Set(Output, 40*mib)
		stalled.Block(Output)
		slow.Set(Output, 40*mib)
		if !p.NewHolder("b", nil).Reserve(Output, mib, nil) {
			t.Error("another namespace has to wait")
		}
		slow.Block(Output)
		time.AfterFunc(ReadStallMax/2, func() { slow.Block(Output) })
		began := time.Now()
		if !waiter.Await(nil, Output, mib) || time.Since(began) != ReadStallMax || !stalled.Evicted() || slow.Evicted() {
			t.Errorf("after %v: stalled evicted %t, slow evicted %t", time.Since(began), stalled.Evicted(), slow.Evicted())
		}
	})
}

func TestBurstOfResponsesLeavesRoomForItsCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(100 * mib)
		for i := range 2000 {
			h := p.NewHolder("a", func() { t.Errorf("response %d was evicted", i) })
			defer h.Close()
			h.Reserve(Output, 100<<10, nil)
		}
		if held := p.Held(Output); held > 61*mib {
			t.Errorf("responses that are being read hold %d MiB", held/mib)
		}
	})
}

func TestSmallResponsesPassSteadyReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(100 * mib)
		for range 20 {
			h := p.NewHolder("a", func() { t.Error("a steady reader was evicted") })
			defer h.Close()
			h.Reserve(Output, 10*mib, nil)
		}
		began := time.Now()
		var readers sync.WaitGroup
		for i := range 500 { // several times the allowance
			readers.Go(func() {
				h := p.NewHolder("a", nil)
				if i%2 == 0 {
					defer h.Close()
				} else { // the connection stays open
					t.Cleanup(h.Close)
					defer h.Release(Output)
				}
				h.Await(nil, Output, 100<<10)
				time.Sleep(time.Millisecond)
			})
		}
		readers.Wait()
		if took := time.Since(began); took > time.Second {
			t.Errorf("the small responses took %v", took)
		}
	})
}

func TestPausedReadersKeepMemoryThatNobodyNeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(100 * mib)
		var evicted atomic.Int32
		for i := range 75 {
			h := p.NewHolder("a", func() { evicted.Add(1) })
			defer h.Close()
			began := time.Now()
			h.Await(nil, Output, mib)
			if waited := time.Since(began); waited > StallMax+reviewEvery {
				t.Fatalf("reader %d has waited for %v", i, waited)
			}
			h.Block(Output)
		}
		time.Sleep(time.Minute)
		synctest.Wait() // a review is due at this instant, and must not run between the reservations
		large, small := p.NewHolder("a", nil), p.NewHolder("a", nil)
		defer large.Close()
		if large.Reserve(Output, mib, nil) {
			t.Error("large responses may take more than three quarters of the pool")
		}
		if !small.Reserve(Output, mib/2, nil) || evicted.Load() > 0 {
			t.Errorf("a small response has to wait, or %d readers were evicted early", evicted.Load())
		}
		small.Close()
		time.Sleep(2 * reviewEvery)
		if !large.Reserve(Output, mib, nil) || evicted.Load() != 1 {
			t.Errorf("%d readers were evicted for a response of the size of one", evicted.Load())
		}
	})
}

// link delivers a number of bytes ten times a second.
type link int

func (l link) Read([]byte) (int, error) {
	time.Sleep(time.Second / 10)
	return int(l), nil
}

func TestTricklingSenderCannotKeepOthersWaiting(t *testing.T) {
	for rate, evicted := range map[link]bool{1: true, ProgressBytes / 5: false} {
		synctest.Test(t, func(t *testing.T) {
			h := newPool(100*mib).NewHolder("a", func() {})
			h.Reserve(Input, 60*mib, nil)
			for r, began := h.Reader(rate), time.Now(); time.Since(began) < 2*StallMax; {
				_, _ = r.Read(nil)
			}
			if h.Evicted() != evicted {
				t.Errorf("at %d bytes per second, evicted is %t", 10*rate, h.Evicted())
			}
			h.Close()
			time.Sleep(2 * reviewEvery)
		})
	}
}

func TestBorrowedBufferIsChargedOnceAbandoned(t *testing.T) {
	p, value := newPool(100*mib), make([]byte, mib)
	h := p.NewHolder("a", nil)
	for i, step := range []struct {
		do   func([]byte)
		want int64
	}{{h.Borrow, 0}, {h.Borrow, 0}, {h.Borrow, 0}, {h.Unpin, 0}, {p.Abandon, mib}, {h.Unpin, mib}, {h.Unpin, 0}} {
		step.do(value)
		if n := p.Held(Output); n != step.want {
			t.Fatalf("step %d: %d bytes are held, want %d", i, n, step.want)
		}
	}
}

// One namespace does anything. The sums stay exact and bounded, and a modest namespace is never
// refused, delayed or evicted.
func TestPoolIsolatesNamespaces(t *testing.T) {
	const capacity = 200 * mib
	values := [][]byte{make([]byte, mib), make([]byte, mib), make([]byte, mib/2)}
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			rng, p := rand.New(rand.NewPCG(seed, 0)), newPool(capacity)
			modest := p.NewHolder("modest", func() { t.Error("the modest namespace was evicted") })
			modest.Pin(values[0])
			modest.Block(Output)
			holders := make([]*Holder, 50)
			for range 2000 {
				i := rng.IntN(len(holders))
				if holders[i] == nil || holders[i].Evicted() {
					holders[i] = p.NewHolder("", func() {})
					_ = holders[i].Move("greedy", Always)
				}
				switch h, k := holders[i], Input+Kind(rng.IntN(2)); rng.IntN(11) {
				case 0:
					_ = h.Charge(rng.IntN(20*mib), Ordinary) // may be refused
				case 1:
					h.Set(Output, rng.IntN(8*mib))
				case 2:
					h.Reserve(k, 1+rng.IntN(4*mib), nil)
				case 3:
					h.Release(k)
				case 4:
					h.Pin(values[rng.IntN(len(values))])
				case 5:
					var pins [][]byte
					h.update(func() { pins = h.pins })
					if len(pins) > 0 {
						h.Unpin(pins[rng.IntN(len(pins))])
					}
				case 6:
					h.Block(k)
				case 7:
					time.Sleep(reviewEvery)
					synctest.Wait()
				case 8:
					h.Close()
					holders[i] = nil
				case 9:
					h.Borrow(values[rng.IntN(len(values))])
				case 10:
					p.Abandon(values[rng.IntN(len(values))])
				}
				if modest.Charge(mib, Ordinary) != nil || modest.Charge(0, Ordinary) != nil || p.total() > capacity+8*mib {
					t.Fatalf("seed %d: %d MiB are held, %d of them resident", seed, p.total()/mib, p.Held(Resident)/mib)
				}
				if !modest.Reserve(Output, mib, nil) || !modest.Reserve(Input, mib, nil) {
					t.Fatalf("seed %d: the modest namespace waits", seed)
				}
				modest.Release(Output)
				modest.Release(Input)
			}
			for _, h := range append(holders, modest) {
				if h != nil {
					h.Close()
				}
			}
			if p.total() != 0 || len(p.accounts) != 0 || len(p.loans) != 0 {
				t.Errorf("seed %d: %d bytes and %d accounts remain", seed, p.total(), len(p.accounts))
			}
		})
	}
}
