package server

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/overload"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/internal/redirect"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// fillMemory takes all the memory that s admits at a priority.
func fillMemory(s *Server, priority budget.Priority) *budget.Holder {
	h, n := s.budget.NewHolder("", nil), 0
	for step := 1 << 30; step >= budget.Quantum; {
		if h.Charge(n+step, priority) == nil {
			n += step
		} else {
			step /= 2
		}
	}
	return h
}

// existsWatches returns a request for about 1 MiB of watches on absent nodes.
func existsWatches(prefix string) wire.Request {
	r := wire.Request{Kind: wire.SetWatches}
	for i := range 250 {
		r.ExistPaths = append(r.ExistPaths, fmt.Sprintf("/%s%03800d", prefix, i))
	}
	return r
}

// resume attaches p's session to a new connection.
func (p *peer) resume(s *Server) (*peer, wire.Welcome) {
	next := connect(p.t, s)
	w := next.hello(wire.Hello{SessionID: p.welcome.SessionID, Password: p.welcome.Password, TimeoutMS: sessionMS})
	next.welcome = p.welcome
	return next, w
}

// hangUp closes p's connection and waits until s has noticed.
func (p *peer) hangUp(s *Server) {
	p.socket.Close()
	testkit.Eventually(p.t, "the connection is closed", func() bool { return s.conns.bound(p.welcome.SessionID) == nil })
}

func TestMemoryRejectsNewWorkFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSmallMemory)
		hello := func(name string) wire.Welcome {
			return connect(t, s).hello(wire.Hello{TimeoutMS: sessionMS, Attempt: 1, Name: name})
		}
		fillMemory(s, budget.Ordinary)
		p := open(t, s)
		p.ask(existsWatches("a"))
		p.want("1 TooMany")
		p.done(create("/a"))

		fillMemory(s, budget.Connect)
		if w := hello("app"); w.Code != wire.CodeBusy || !strings.Contains(w.Detail, "--memory-limit") {
			t.Errorf("a new connection got %v %q", w.Code, w.Detail)
		}
		for i := range 20 { // a holder that cannot watch its node has to give up its lock
			lock := createEphemeral(fmt.Sprint("/lock", i))
			p.done(lock)
			p.done(get(lock.Ops[0].Path, wire.Session, true))
		}

		fillMemory(s, budget.Resume)
		if w := hello("cox@host/1"); w.Code != wire.CodeOK {
			t.Errorf("cox got %v %q", w.Code, w.Detail)
		}
	})
}

func TestSessionReconnectsToFullServer(t *testing.T) {
	for _, noticed := range []bool{true, false} {
		bubble.Run(t, fmt.Sprint("server noticed the disconnect: ", noticed), func(t *testing.T) {
			s := startOne(t, withSmallMemory)
			p := open(t, s)
			p.done(createEphemeral("/lock"))
			p.done(existsWatches("a"))
			if noticed {
				p.hangUp(s)
			}
			others := fillMemory(s, budget.Repair)
			p, w := p.resume(s)
			if w.Code != wire.CodeOK {
				t.Fatalf("got %v %q", w.Code, w.Detail)
			}

			// Another server may have room for watches that do not fit here.
			p.ask(existsWatches("b"))
			p.want("goodbye Busy", "closed")

			// A client that comes back has found none, and must be able to release its locks.
			fillMemory(s, budget.Repair)
			p, _ = p.resume(s)
			p.ask(existsWatches("b"))
			p.want("1 TooMany")
			p.done(get("/lock", wire.Linearizable, true))

			others.Close()
			p.done(existsWatches("b"))
		})
	}
}

func TestReturningSessionRestoresWatchesPastNewWork(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSmallMemory)
		p := open(t, s)
		p.done(existsWatches("a"))
		p.hangUp(s)
		fillMemory(s, budget.Connect)
		p, _ = p.resume(s)
		p.done(existsWatches("a"))
	})
}

func createEphemeral(path string) wire.Request {
	r := create(path)
	r.Ops[0].Mode = znode.ModeEphemeral
	return r
}

func TestSessionIsRedirectedAgainInALaterFailover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSmallMemory)
		p := open(t, s)
		p.hangUp(s)
		fillMemory(s, budget.Restore)
		for range 2 {
			p, _ = p.resume(s)
			p.ask(existsWatches("a"))
			p.want("goodbye Busy", "closed")
			p, _ = p.resume(s)
			for range redirect.Period / time.Second {
				time.Sleep(time.Second) // in the bubble
				p.done(get("/", wire.Session, false))
			}
		}
	})
}

// The watches of sessions that fail over must not keep another one from attaching.
func TestRestoredWatchesLeaveMemoryForSessions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSmallMemory)
		p := open(t, s)
		p.hangUp(s)
		fillMemory(s, budget.Restore)
		if _, w := p.resume(s); w.Code != wire.CodeOK {
			t.Errorf("got %v %q", w.Code, w.Detail)
		}
	})
}

func TestFiredWatchesCanBeSetAgainOnFullServer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSmallMemory)
		p, writer, path := open(t, s), open(t, s), "/"+strings.Repeat("n", 4000)
		writer.done(create(path))
		p.done(get(path, wire.Linearizable, true))
		writer.done(set(path))
		p.frame() // the event
		fillMemory(s, budget.Connect)
		p.done(get(path, wire.Linearizable, true))
	})
}

// The first watcher of a path pays most, and after an event another client may be the first.
func TestSharedWatchesCanBeSetAgainInAnyOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const nodes = 100
		s := startOne(t, withSmallMemory)
		first, second, writer := open(t, s), open(t, s), open(t, s)
		each := func(p *peer, request func(string) wire.Request) {
			for i := range nodes {
				p.done(request(fmt.Sprint("/", i)))
			}
		}
		watch := func(path string) wire.Request { return get(path, wire.Linearizable, true) }
		each(writer, func(path string) wire.Request { return create(path) })
		each(first, watch)
		each(second, watch)
		each(writer, set)
		for range nodes {
			first.frame()
			second.frame()
		}
		fillMemory(s, budget.Ordinary)
		each(second, watch)
		each(first, watch)
	})
}

// kazoo sends no setWatches. Its watchers read again, and stop silently if that fails.
func TestWatchesAreRestoredByReading(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startZooKeeper(t, withSmallMemory)
		c := openJute(t, s)
		watch := func(name string) jute.Request {
			return jute.Request{Op: jute.OpExists, Path: "/" + strings.Repeat(name, 4000), Watch: true}
		}
		fillMemory(s, budget.Ordinary)
		do(t, c, watch("a"), jute.CodeSystemError)

		reconnect(t, s, c)
		do(t, c, watch("a"), jute.CodeNoNode)
		fillMemory(s, budget.Restore)
		code := jute.CodeNoNode
		for name := 'b'; code == jute.CodeNoNode; name++ { // the first few fit the connection's own charge
			reply, err := c.Do(watch(string(name)))
			if err != nil {
				t.Fatal(err)
			}
			code = reply.Code
		}
		if code != jute.CodeConnectionLoss {
			t.Fatalf("got %v", code)
		}
		wantRedirect(t, c)
	})
}

func TestStaleHelloGetsNoPriorityFromASessionID(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSmallMemory)
		p := open(t, s)
		fillMemory(s, budget.Connect)
		w := connect(t, s).hello(wire.Hello{Version: wire.StaleVersion, SessionID: p.welcome.SessionID, TimeoutMS: sessionMS})
		if w.Code != wire.CodeBusy {
			t.Errorf("got %v %q", w.Code, w.Detail)
		}
	})
}

func TestClientsCannotKeepWritesStopped(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var data atomic.Uint64
		s := startWithHeap(t, &data)
		p := open(t, s)
		data.Store(65 << 20)
		time.Sleep(2 * periodicEvery)
		for _, path := range []string{"/a", "/b", "/c"} { // or it would be a spike
			p.done(createMiB(path))
		}
		testkit.Eventually(t, "memory is low", func() bool { return s.Status().LowMemory })
		for data.Load() > 50<<20 {
			data.Store(data.Load() - 1<<20)
			time.Sleep(2 * periodicEvery)
			fillMemory(s, budget.Ordinary)
		}
		if s.Status().LowMemory {
			t.Error("clients took the memory that was freed")
		}
	})
}

func TestAbsentClientsAndFiredWatchesKeepNoMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t, withSmallMemory)
		live, path := open(t, s), "/"+strings.Repeat("n", 4000)
		free := s.budget.Usage().Room
		for i := range 20 {
			killed := open(t, s)
			killed.done(createEphemeral(fmt.Sprint("/lock", i)))
			killed.done(existsWatches("a"))
			killed.hangUp(s)

			live.ask(wire.Request{Kind: wire.Exists, Path: fmt.Sprint(path, i), Level: wire.Session, Watch: true})
			live.frame()
			live.ask(create(fmt.Sprint(path, i)))
			live.frame() // the event
			live.frame()
		}
		if kept := s.budget.Held(budget.Resident) - connectionBytes; kept != 0 || s.budget.Usage().Room < free-1<<20 {
			t.Errorf("%d bytes are charged, and the room has shrunk from %d to %d", kept, free, s.budget.Usage().Room)
		}
	})
}

// startWithHeap starts a server whose heap is data plus what the clients are charged.
func startWithHeap(t *testing.T, data *atomic.Uint64) *Server {
	t.Helper()
	var started atomic.Pointer[Server]
	var collections atomic.Uint64
	s := startOne(t, func(c *Config) {
		c.MemoryLimit = 96 << 20
		c.ReadHeap = func() overload.Heap {
			heap := overload.Heap{Collections: collections.Add(1), Live: data.Load()}
			if s := started.Load(); s != nil {
				heap.Live += uint64(s.budget.Held(budget.Resident))
			}
			return heap
		}
	})
	started.Store(s)
	return s
}

func TestDataLeavesMemoryForAbsentWatches(t *testing.T) {
	testkit.SkipSlow(t)
	const batches = 12 // about 1 MiB each; the first 6 MiB do not count against the data
	for name, c := range map[string]struct {
		leave func(*Server, *peer)
		kept  bool
	}{
		"fired": {func(s *Server, p *peer) {
			writer := open(p.t, s)
			for i := range batches {
				for _, path := range existsWatches(fmt.Sprint(i)).ExistPaths {
					writer.done(create(path))
					writer.done(wire.Request{Kind: wire.Delete, Ops: []znode.Op{{Kind: znode.OpDelete, Path: path}}})
					p.frame()
				}
			}
		}, true},
		"disconnected": {func(s *Server, p *peer) { p.hangUp(s) }, true},
		"closed":       {func(_ *Server, p *peer) { p.done(wire.Request{Kind: wire.CloseSession}) }, false},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			var data atomic.Uint64
			data.Store(50 << 20)
			s := startWithHeap(t, &data)
			p := open(t, s)
			usedAfter := func(d time.Duration) uint64 {
				time.Sleep(d + 2*periodicEvery)
				used, _ := s.resources.memory.Used()
				return used + uint64(s.Status().HistoryBytes) // the fake heap has no history to subtract
			}
			without := usedAfter(0)
			for i := range batches {
				p.done(existsWatches(fmt.Sprint(i)))
			}
			with, room := usedAfter(0), s.budget.Usage().Room
			c.leave(s, p)
			if kept := usedAfter(0) > with-1<<20; kept != c.kept {
				t.Errorf("the memory of the watches is kept: %v", kept)
			}
			if gained := s.budget.Usage().Room - room; gained < 11<<20 {
				t.Errorf("other clients have gained only %d bytes", gained)
			}
			if used := usedAfter(2 * absentWatchesAge); used > without+1<<20 {
				t.Errorf("%d bytes are still kept", used-without)
			}
		})
	}
}

// A full server shrinks the clients' pool, so that deletes can resume writes.
func TestWatchesReturnAfterThePoolHasShrunk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const batches = 15 // about 1 MiB each
		var data atomic.Uint64
		s := startWithHeap(t, &data)
		p := open(t, s)
		for i := range batches {
			p.done(existsWatches(fmt.Sprint(i)))
		}
		data.Store(78 << 20) // critical, or it would be a spike
		testkit.Eventually(t, "memory is low", func() bool { return s.Status().LowMemory })
		p.hangUp(s)
		testkit.Eventually(t, "the watches are gone", func() bool { return s.Status().Watches == 0 })
		p, _ = p.resume(s)
		for i := range batches {
			p.done(existsWatches(fmt.Sprint(i)))
		}
	})
}

func TestClientsCannotStopWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var data atomic.Uint64
		data.Store(20 << 20)
		s := startWithHeap(t, &data)
		p := open(t, s)
		for range 5 {
			fillMemory(s, budget.Repair)
			time.Sleep(2 * periodicEvery)
		}
		p.done(create("/a"))
		if got := s.budget.Held(budget.Resident) >> 20; got != 53 {
			t.Errorf("clients have %d MiB", got)
		}
	})
}

func createMiB(path string) wire.Request {
	r := create(path)
	r.Ops[0].Data = make([]byte, 1<<20)
	return r
}

func TestUnchargedClientMemoryCannotStopWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var other atomic.Uint64
		s := startWithHeap(t, &other)
		p := open(t, s)
		time.Sleep(2 * periodicEvery)
		fillMemory(s, budget.Restore)
		other.Store(10 << 20)

		// The data still gets the 3 MiB that were withheld, and no more.
		var paths []string
		for time.Sleep(2 * periodicEvery); !s.Status().LowMemory; time.Sleep(2 * periodicEvery) {
			path := fmt.Sprint("/", len(paths))
			p.done(createMiB(path))
			paths = append(paths, path)
		}
		if len(paths) != 3 {
			t.Fatalf("writes stopped after %d MiB", len(paths))
		}
		for _, path := range paths {
			p.done(wire.Request{Kind: wire.Delete, Ops: []znode.Op{{Kind: znode.OpDelete, Path: path}}})
		}
		testkit.Eventually(t, "writes resume", func() bool { return s.WritesRefused() == "" })
	})
}

func TestMemorySpikeDoesNotStopWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var live atomic.Uint64
		live.Store(62 << 20) // data may use 64 MiB; a full server recovers at 57.6, and 76.8 is critical
		s := startWithHeap(t, &live)
		p := open(t, s)
		expect := func(mib uint64, want bool) {
			t.Helper()
			live.Store(mib << 20)
			time.Sleep(2 * periodicEvery)
			if full := s.Status().LowMemory; full != want {
				t.Fatalf("with %d MiB in use, full is %v", mib, full)
			}
		}
		expect(70, false)
		expect(62, false)
		expect(80, true)
		expect(70, true)
		expect(62, false)

		// The data may take only what was free before the spike.
		expect(70, false)
		for _, path := range []string{"/a", "/b", "/c"} {
			p.done(create(path, make([]byte, 900<<10)...))
		}
		expect(70, true)
		expect(63, true)
		expect(57, false)

		setLimit := func(mib uint64) {
			limits := *s.limits.Load()
			limits.MemoryLimit = mib << 20
			s.limits.Store(&limits)
		}
		expect(70, false)
		setLimit(99)
		expect(70, false)
		expect(57, false)
		setLimit(81)
		expect(57, true)
	})
}

func TestStatusWarnsBeforeMemoryRejectsWork(t *testing.T) {
	for namespace, want := range map[string]health.Code{"": health.MemoryLow, "pay": health.ShareLow} {
		bubble.Run(t, string(want), func(t *testing.T) {
			s := startOne(t, withSmallMemory)
			warnings := func() []health.Problem {
				time.Sleep(problemsEvery + overviewAge)
				cluster := s.Cluster(t.Context())
				return append(cluster.Problems, cluster.Notices...)
			}
			h := s.budget.NewHolder(namespace, nil)
			for n := 36 << 20; len(warnings()) == 0; n += 1 << 20 {
				if err := h.Charge(n, budget.Ordinary); err != nil {
					t.Fatalf("without a warning: %v", err)
				}
			}
			if got := warnings(); len(got) != 1 || got[0].Code != want {
				t.Errorf("got %+v", got)
			}
			h.Close()
			if got := warnings(); len(got) != 0 {
				t.Errorf("still %+v", got)
			}
		})
	}
}

// A reconnecting session must not be counted twice: for the connection that it has replaced, or
// for the shared paths that another watcher now pays for.
func TestReconnectsDoNotUseUpTheReserve(t *testing.T) {
	for name, load := range map[string]struct{ sessions, batches int }{"connections": {140, 0}, "shared watches": {2, 20}} {
		bubble.Run(t, name, func(t *testing.T) {
			s := startOne(t, withSmallMemory)
			watchAll := func(p *peer) {
				for batch := range load.batches {
					r := wire.Request{Kind: wire.SetWatches}
					for i := range 1000 {
						r.ExistPaths = append(r.ExistPaths, fmt.Sprint("/", batch, "-", i))
					}
					p.done(r)
				}
			}
			holder := open(t, s)
			holder.hangUp(s)
			peers := make([]*peer, load.sessions)
			for i := range peers {
				peers[i] = open(t, s)
				watchAll(peers[i])
			}
			fillMemory(s, budget.Ordinary)
			for _, old := range peers {
				p, _ := old.resume(s)
				old.socket.Close()
				synctest.Wait()
				watchAll(p)
			}
			if _, w := holder.resume(s); w.Code != wire.CodeOK {
				t.Errorf("a session that fails over got %v %q", w.Code, w.Detail)
			}
		})
	}
}
