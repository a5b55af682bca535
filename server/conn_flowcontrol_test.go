package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/metric"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/memnet"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/internal/outbox"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// socketBytes is the 80 KiB that the kernel may queue, and 16 KiB in flight: see [budget.LimitSockets].
const socketBytes = 96 << 10

func withLimitedSockets(c *Config) {
	network := memnet.New(memnet.Config{Window: socketBytes})
	network.SetDelay(500 * time.Microsecond)
	host := network.Host("127.0.0.1")
	c.Listen, c.ListenRaft, c.DialRaft, c.Pipe = host.Listen, host.Listen, host.Dial, host.Pipe
}

// setMany returns a transaction that sets path 1,000 times.
func setMany(path string, valueBytes int) wire.Request {
	return wire.Request{Kind: wire.Multi, Ops: slices.Repeat([]znode.Op{{Kind: znode.OpSet, Path: path, Data: make([]byte, valueBytes)}}, 1000)}
}

// longPath makes each event of [setMany] take about 1 KiB.
var longPath = "/" + strings.Repeat("p", 900)

func TestSlowWatchersLeaveEventsInTheBacklog(t *testing.T) {
	const watchers, bursts = 20, 4
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withLimitedSockets, withSmallMemory)
		writer := open(t, s)
		writer.done(create(longPath))
		var all []*peer
		for i := range watchers {
			all = append(all, open(t, s))
			all[i].done(watchNow(wire.WatchID(1+i), wire.Recursive, "/", 0)) // no two get the same bytes
		}
		for range bursts {
			writer.done(setMany(longPath, 0))
		}
		for _, p := range all {
			p.ask(get("/", wire.Session, false))
			for i := range bursts * 1000 {
				if f := p.frame(); f.Kind != wire.EventFrame {
					t.Fatalf("frame %d is %+v", i, f)
				}
			}
			p.want("2 OK")
		}
		once := bursts * 1000 * len(longPath)
		if peak := int(s.budget.TakePeak() - s.budget.Held(budget.Resident)); peak > 2*once {
			t.Errorf("%d watchers of %d KiB of events took %d KiB", watchers, once>>10, peak>>10)
		}
		synctest.Wait()
		if n := s.budget.Held(budget.Output); n != 0 {
			t.Errorf("%d bytes are still charged", n)
		}
	})
}

func TestPongOvertakesBulkOutput(t *testing.T) {
	for name, cause := range map[string]func(p, writer *peer){
		"events": func(p, writer *peer) {
			p.done(watchNow(1, wire.Recursive, "/", 0))
			for range 4 {
				writer.done(setMany(longPath, 0))
			}
		},
		"events, a read and a write": func(p, writer *peer) {
			p.done(watchNow(1, wire.Recursive, "/", 0))
			for range 4 {
				writer.done(setMany(longPath, 0))
			}
			p.ask(get("/", wire.Linearizable, false))
			p.ask(set("/"))
		},
		"responses": func(p, writer *peer) {
			writer.done(setTo(longPath, strings.Repeat("v", 10_000)))
			p.pipeline(0, slices.Repeat([]wire.Request{get(longPath, wire.Session, false)}, 400)...)
		},
		"a replay": func(p, writer *peer) {
			watch := watchNow(1, wire.Recursive, "/", 0)
			watch.WatchList[0].FromNow, watch.WatchList[0].Since = false, writer.done(set("/")).Zxid
			for range 4 {
				writer.done(setMany(longPath, 0))
			}
			p.ask(watch)
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			s := startOne(t, withLimitedSockets)
			p, writer := open(t, s), open(t, s)
			writer.done(create(longPath))
			cause(p, writer)
			time.Sleep(time.Second) // in the bubble, until the socket is full
			p.ask(wire.Request{Kind: wire.Ping})
			time.Sleep(time.Second)

			ahead := 0
			for f := p.frame(); f.Kind != wire.Reply || f.Xid != p.xid; f = p.frame() {
				ahead += len(f.Event.Path) + len(f.Result)
			}
			if limit := socketBytes + 4*outbox.ChunkBytes; ahead > limit {
				t.Errorf("the pong follows %d KiB, want at most %d", ahead>>10, limit>>10)
			}
		})
	}
}

func TestWatcherMayPauseForItsSessionTimeout(t *testing.T) {
	const timeout = 4 * writeTimeout
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withLimitedSockets)
		writer, p := open(t, s), connect(t, s)
		id := p.hello(wire.Hello{TimeoutMS: timeout.Milliseconds(), Attempt: 1}).SessionID
		writer.done(create(longPath))
		p.done(watchNow(1, wire.Recursive, "/", 0))
		writer.done(setMany(longPath, 0))
		_ = p.socket.SetDeadline(time.Time{})
		pause := func(d time.Duration) {
			for range d / time.Second {
				time.Sleep(time.Second) // in the bubble
				p.ask(wire.Request{Kind: wire.Ping})
			}
		}
		pause(timeout - writeTimeout)
		if s.conns.bound(id) == nil {
			t.Fatal("disconnected within the session timeout")
		}
		pause(writeTimeout - time.Second)
		time.Sleep(3 * time.Second)
		if s.conns.bound(id) != nil {
			t.Error("a client that reads nothing is still connected")
		}
		if n := s.watches.backlog.bytes.Load(); n != 0 {
			t.Errorf("the backlog keeps %d bytes for it", n)
		}
	})
}

func TestOverfullBacklogCostsOnlyTheSlowestWatcher(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withLimitedSockets, withSmallMemory)
		writer, deaf, lagging := open(t, s), open(t, s), open(t, s)
		for _, path := range []string{"/heavy", longPath} {
			writer.done(create(path))
		}
		deaf.done(watchNow(1, wire.Persistent, "/heavy", wire.WithData))
		lagging.done(watchNow(1, wire.Persistent, longPath, 0))
		for range 2 {
			writer.done(setMany(longPath, 0))
		}
		c, other := s.conns.bound(deaf.welcome.SessionID), s.conns.bound(lagging.welcome.SessionID)
		for sent := 0; !c.done.Load(); sent++ {
			writer.done(setTo("/heavy", strings.Repeat("v", 500<<10)))
			if bytes, limit := s.watches.backlog.bytes.Load(), int64(s.limits.Load().MemoryLimit); bytes > limit*2/3 || sent > 400 {
				t.Fatalf("the backlog takes %d MiB after %d large events", bytes>>20, sent)
			}
		}
		if n := waiting(other); n > 2*eventWindowBytes {
			t.Errorf("%d KiB were encoded for the watcher that is less behind", n>>10)
		}
		for i := range 2000 {
			if f := lagging.frame(); f.Kind != wire.EventFrame {
				t.Fatalf("frame %d is %+v", i, f)
			}
		}
	})
}

func TestOverfullBacklogIsNotCopiedForEveryWatcher(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withLimitedSockets, withSmallMemory)
		writer := open(t, s)
		writer.done(create(longPath))
		for range 20 {
			open(t, s).done(watchNow(1, wire.Persistent, longPath, 0))
		}
		evicted, free := &s.counters[metric.SlowClientsEvicted], s.budget.Free()
		var sent int64
		for ; evicted.Load() == 0; sent += 1000 * int64(len(longPath)) {
			writer.done(setMany(longPath, 0))
			synctest.Wait()
		}
		if peak := s.budget.TakePeak(); sent < free/2 || peak > free*7/8 {
			t.Errorf("with %d MiB free, watchers were dropped after %d MiB of events, at a peak of %d MiB", free>>20, sent>>20, peak>>20)
		}
		if n := s.watches.backlog.bytes.Load(); n != 0 {
			t.Errorf("the backlog keeps %d bytes for them", n)
		}
	})
}

func TestPostponedEventsRetainNoValuesThatNobodyWatches(t *testing.T) {
	testkit.SkipSlow(t)
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withLimitedSockets, withSmallMemory)
		writer, p := open(t, s), open(t, s)
		writer.done(create(longPath))
		p.done(watchNow(1, wire.Recursive, "/", 0))
		for range 2 {
			writer.done(setMany(longPath, 0))
		}
		before := s.watches.backlog.bytes.Load()
		for i := range 100 {
			writer.done(setTo(longPath, fmt.Sprintf("%0500000d", i)))
		}
		grown := s.watches.backlog.bytes.Load() - before
		if grown <= 0 || grown > 1<<20 || s.counters[metric.SlowClientsEvicted].Load() > 0 {
			t.Errorf("the backlog grew by %d bytes", grown)
		}
	})
}

func TestPostponedChildEventsKeepTheirParentsACL(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t, withLimitedSockets)
		writer, p := open(t, s), open(t, s)
		writer.done(create(longPath))
		p.done(watchNow(1, wire.Persistent, longPath, 0))
		p.done(watchNow(2, wire.Persistent, "/secret", 0))
		writer.done(setMany(longPath, 0))

		owner, unreadable := openJute(t, s), jute.OpenACL
		unreadable.Perms &^= 1 // read
		do(t, owner, jute.Request{Op: jute.OpCreate, Path: "/secret", ACL: []jute.ACL{unreadable}}, jute.CodeOK)
		do(t, owner, jute.Request{Op: jute.OpCreate, Path: "/secret/child", ACL: openToAll}, jute.CodeOK)
		for _, path := range []string{"/secret/child", "/secret"} {
			do(t, owner, jute.Request{Op: jute.OpDelete, Path: path, Version: -1}, jute.CodeOK)
		}
		p.ask(get("/", wire.Linearizable, false))
		for f := p.frame(); f.Kind == wire.EventFrame; f = p.frame() {
			if f.Event.Watch == 2 {
				t.Errorf("got %+v", f.Event)
			}
		}
	})
}
