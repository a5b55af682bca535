package server

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/budget"
	"github.com/coxswain-io/coxswain/internal/metric"
	"github.com/coxswain-io/coxswain/internal/test/bubble"
	"github.com/coxswain-io/coxswain/internal/test/poll"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/wire/jute"
	"github.com/coxswain-io/coxswain/znode"
)

func TestWatchersShareEvents(t *testing.T) {
	const watchers = 20
	value := strings.Repeat("v", 200<<10)
	var creates []znode.Op
	for i := range znode.MaxOps {
		creates = append(creates, znode.Op{Kind: znode.OpCreate, Path: fmt.Sprintf("/n%d", i), Data: []byte(value[:200])})
	}
	for name, write := range map[string]wire.Request{"large value": setTo("/", value), "many changes": {Kind: wire.Multi, Ops: creates}} {
		bubble.Run(t, name, func(t *testing.T) {
			s := startOne(t)
			var all []*peer
			for range watchers {
				all = append(all, open(t, s))
				all[len(all)-1].done(watchNow(1, wire.Recursive, "/", wire.WithData))
			}
			open(t, s).done(write)
			for _, p := range all {
				for _, op := range write.Ops {
					if e := p.frame().Event; e.Path != op.Path || !bytes.Equal(e.Data, op.Data) {
						t.Fatalf("got %s with %d bytes, want %s", e.Path, len(e.Data), op.Path)
					}
				}
			}
			oneTurn := min(len(write.Ops), turnEvents) * len(write.Ops[0].Data)
			if peak := int(s.budget.TakePeak() - s.budget.Held(budget.Resident)); peak < oneTurn || peak > watchers*len(value)/3 {
				t.Errorf("%d watchers of %d bytes took %d bytes", watchers, len(value), peak)
			}
		})
	}
}

// Whichever events each connection gets, and whenever it sends, its bytes stay the same.
func TestSharedEventsKeepEachStream(t *testing.T) {
	for seed := range uint64(20) {
		rng, b := rand.New(rand.NewPCG(seed, 0)), notStarted()
		var conns [6]*conn
		var want, got [len(conns)][]byte
		for i := range conns {
			conns[i] = newConn(b, &idleSocket{}, newNativeConn)
		}
		send := func(i int) {
			out, splices, _ := conns[i].beginSend()
			for rest := pieces(out, splices); len(rest) > 0; {
				var first [][]byte
				first, rest = cutPieces(rest, 1+rng.IntN(5000))
				got[i] = append(got[i], slices.Concat(first...)...)
			}
			conns[i].holder.Unpin(len(splices))
			conns[i].endSend(out)
		}
		for change := range 500 {
			shared := sharedEvents{}
			for i, c := range conns {
				event, mark := fmt.Appendf(nil, "%0*d/%d", 1+change%300, change, rng.IntN(20)/19), len(c.out)
				switch n := rng.IntN(100); {
				case n == 0:
					send(i)
				case n < 95:
					c.out, want[i] = append(c.out, event...), append(want[i], event...)
					if n == 1 {
						c.spliceValue(len(c.out), event)
						want[i] = append(want[i], event...)
					}
					if n != 2 { // otherwise it is a response
						shared.share(c, mark)
					}
				}
			}
		}
		for i := range conns {
			if send(i); !bytes.Equal(got[i], want[i]) {
				t.Fatalf("seed %d: the output of connection %d differs", seed, i)
			}
		}
		if n := b.budget.Held(budget.Output); n != 0 {
			t.Errorf("seed %d: %d bytes are still charged", seed, n)
		}
	}
}

func TestBudgetEvictsOnlyClientsThatStopReading(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSmallMemory)
		prompt := openBig(t, s)
		list := wire.Request{Kind: wire.List, Path: "/big", WithData: true, Level: wire.Session}
		for range 30 {
			p := open(t, s)
			p.pipeline(0, slices.Repeat([]wire.Request{list}, 6)...)
		}
		poll.Eventually(t, "clients are evicted", func() bool {
			prompt.done(set("/"))
			if f := prompt.done(list); len(f.Result) < znode.MaxDataBytes {
				t.Fatalf("a list of %d bytes", len(f.Result))
			}
			return s.counters[metric.SlowClientsEvicted].Load() > 0
		})
		if peak := uint64(s.budget.TakePeak()); peak > s.limits.Load().MemoryLimit/3*2 {
			t.Errorf("clients held %d MiB", peak>>20)
		}
	})
}

func TestZooKeeperReadersShareAValue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t)
		c, value := openJute(t, s), bytes.Repeat([]byte("0123456789"), 10_000)
		do(t, c, jute.Request{Op: jute.OpCreate, Path: "/large", Data: value, ACL: openToAll}, jute.CodeOK)
		reads := slices.Repeat([]jute.Request{{Op: jute.OpGetData, Path: "/large"}}, 8)
		for i := range reads {
			if err := c.Send(&reads[i]); err != nil {
				t.Fatal(err)
			}
		}
		for i := range reads {
			if r, err := c.Receive(&reads[i]); err != nil || !bytes.Equal(r.Data, value) || int(r.Stat.DataLength) != len(value) {
				t.Fatalf("read %d differs: %v", i, err)
			}
		}
		if peak := int(s.budget.TakePeak() - s.budget.Held(budget.Resident)); peak != len(value) {
			t.Errorf("reading %d bytes took %d", len(value), peak)
		}
	})
}

// A shared event that follows other output must not take a new block.
func TestInterleavedEventsFillTheirBlock(t *testing.T) {
	for name, other := range map[string]func(*conn){
		"private event": func(c *conn) { c.out = append(c.out, "private"...) },
		"shared value":  func(c *conn) { c.out = append(c.out, "head"...); c.spliceValue(len(c.out), make([]byte, 100)) },
	} {
		b := notStarted()
		c := newConn(b, &idleSocket{}, newNativeConn)
		for change := range 1000 {
			other(c)
			mark := len(c.out)
			c.out = fmt.Appendf(c.out, "%050d", change)
			sharedEvents{}.share(c, mark)
		}
		if held := int(b.budget.Held(budget.Output)); held > 2*c.backlog() {
			t.Errorf("%s: %d bytes of output hold %d", name, c.backlog(), held)
		}
	}
}
