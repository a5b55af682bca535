package server

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// handClock is a server's clock that a test moves.
type handClock struct {
	now   atomic.Int64
	ticks chan time.Time
}

func newHandClock() *handClock { return &handClock{ticks: make(chan time.Time)} }

func (k *handClock) Now() time.Duration                              { return time.Duration(k.now.Load()) }
func (k *handClock) Ticker(time.Duration) (<-chan time.Time, func()) { return k.ticks, func() {} }

// pass moves the clock and returns when the server has done what that time demands.
func (k *handClock) pass(d time.Duration) {
	k.now.Add(int64(d))
	for range 2 { // the second tick is taken when the server is done with the first
		k.ticks <- time.Time{}
	}
}

// slowLog delays or holds back submissions. Blocking in Apply instead would stop a bubble's clock,
// because Dragonboat calls it under a mutex.
type slowLog struct {
	Log
	gate  chan struct{} // capacity 1: full while an entry may pass
	delay time.Duration
}

// stall holds back all entries, as without a quorum, until resume.
func (l *slowLog) stall()  { <-l.gate }
func (l *slowLog) resume() { l.gate <- struct{}{} }

// Every entry must pass through Submit, and the real log's speed must not matter.
func (l *slowLog) Window() consensus.Window     { return consensus.Window{} }
func (l *slowLog) Round() time.Duration         { return 0 }
func (l *slowLog) CommitTimeout() time.Duration { return 0 }

func (l *slowLog) Submit(ctx context.Context, cmd []byte) error {
	select {
	case <-l.gate:
		l.gate <- struct{}{}
	case <-ctx.Done():
		return ctx.Err()
	}
	time.Sleep(l.delay)
	return l.Log.Submit(ctx, cmd)
}

// startSlow starts a server whose clock and log are in the test's hands.
func startSlow(t *testing.T, change ...func(*Config)) (*Server, *handClock, *slowLog) {
	t.Helper()
	clock := newHandClock()
	s, slow := startSlowLog(t, 0, append(change, func(c *Config) { c.Clock = clock })...)
	return s, clock, slow
}

func startSlowLog(t *testing.T, delay time.Duration, change ...func(*Config)) (*Server, *slowLog) {
	t.Helper()
	slow := &slowLog{gate: make(chan struct{}, 1), delay: delay}
	slow.resume()
	s := startOne(t, append(change, func(c *Config) {
		open := c.OpenLog
		c.OpenLog = func(cfg consensus.Config, m consensus.Machine) (l Log, err error) {
			slow.Log, err = open(cfg, m)
			return slow, err
		}
	})...)
	if err := s.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s, slow
}

// widenWindow makes the log seem fast, so that large writes fill the open batch.
func widenWindow(s *Server) {
	for range 8 { // each commit multiplies the window, up to its maximum
		size := s.window.Size()
		s.window.Admit(bulk.Request{Bytes: size}).End(size)
	}
	s.window.Admit(bulk.Request{Bytes: 1}) // never ends, so the window does not narrow as an idle one does
}

// TestWritesTakeNoRoomFromTime: while clients write so much that each log entry is full, the cluster clock goes on, the lease is
// renewed, what is due is reaped, and whoever comes is served.
func TestWritesTakeNoRoomFromTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, clock, slow := startSlow(t)
		p := open(t, s)
		p.ask(wire.Request{Kind: wire.Create, Ops: []znode.Op{{Kind: znode.OpCreate, Path: "/container", Mode: znode.ModeContainer}}})
		p.ask(create("/container/child"))
		p.ask(wire.Request{Kind: wire.Delete, Ops: []znode.Op{{Kind: znode.OpDelete, Path: "/container/child"}}})
		p.ask(create("/a"))
		p.want("1 OK", "2 OK", "3 OK", "4 OK")
		// Replies precede the end of their entry, which must not be mistaken for the next one below.
		testkit.Eventually(t, "no entry is in flight", func() bool { made, applied := s.Proposals(); return made == applied })
		widenWindow(s)
		before := s.Status()

		<-slow.gate
		p.ask(create("/b"))
		testkit.Eventually(t, "an entry is on its way", func() bool { made, applied := s.Proposals(); b := openBatch(s); return made > applied && b.Empty() })
		large := make([]byte, proposer.BatchBytesMax-1024)
		p.ask(create("/c", large...))
		p.ask(wire.Request{Kind: wire.Multi, Ops: []znode.Op{
			{Kind: znode.OpSet, Path: "/a", Data: large}, {Kind: znode.OpSet, Path: "/b", Data: large},
		}})
		testkit.Eventually(t, "the next entry is full", func() bool { b := openBatch(s); return b.Commands.Bytes() > 2*proposer.BatchBytesMax })
		clock.pass(session.MaxStepMS * time.Millisecond)
		late := connect(t, s)
		late.send(wire.AppendHello(nil, &wire.Hello{Version: wire.ProtocolVersion, TimeoutMS: sessionMS, Attempt: 1}))
		testkit.Eventually(t, "a Hello waits with the writes", func() bool {
			return slices.ContainsFunc(openBatch(s).Waiters, func(w waiter) bool { return w.hello })
		})
		slow.gate <- struct{}{}

		p.want("5 OK", "6 OK", "7 OK")
		if w := turnedAway(late); w.Code != wire.CodeOK {
			t.Errorf("who came meanwhile was told %s: %s", w.Code.Name(), w.Detail)
		}
		after := s.Status()
		if after.ClockMS != before.ClockMS+session.MaxStepMS {
			t.Errorf("the cluster clock went from %d to %d ms in a second", before.ClockMS, after.ClockMS)
		}
		p.ask(wire.Request{Kind: wire.Exists, Path: "/container"})
		p.want("8 NoNode /container")
	})
}

func TestClusterClockKeepsTimeWithSlowCommits(t *testing.T) {
	const span, tolerance = 2 * time.Minute, 2 * time.Second
	for _, commit := range []time.Duration{80 * time.Millisecond, 800 * time.Millisecond} {
		bubble.Run(t, commit.String(), func(t *testing.T) {
			s, _ := startSlowLog(t, commit)
			p := open(t, s)
			p.ask(wire.Request{Kind: wire.Create, Ops: []znode.Op{
				{Kind: znode.OpCreate, Path: "/t", Mode: znode.ModePersistentTTL, TTLMS: time.Hour.Milliseconds()},
			}})
			p.want("1 OK")
			time.Sleep(10 * time.Second) // virtual; the slack adapts
			before := s.Status().ClockMS
			time.Sleep(span)
			if gained := time.Duration(s.Status().ClockMS-before) * time.Millisecond; (gained - span).Abs() > tolerance {
				t.Errorf("the clock gained %v in %v", gained, span)
			}
		})
	}
}

// barrierless is a log without a leader, as a read barrier sees it.
type barrierless struct {
	Log
	waiting chan consensus.Waiter
}

func (l *barrierless) Barrier(w consensus.Waiter) {
	if _, hello := w.(*countedBarrier); !hello {
		l.Log.Barrier(w)
		return
	}
	l.waiting <- w
}

// TestClientsWhoComeAgainWithoutAQuorumCostLittle: the log keeps what they have asked for until it goes on.
func TestClientsWhoComeAgainWithoutAQuorumCostLittle(t *testing.T) {
	t.Parallel()
	bubble.Run(t, "what a Hello keeps", func(t *testing.T) {
		s, _, slow := startSlow(t)
		<-slow.gate
		for range 2 { // the first may be on its way, the second is in the open batch
			if w := connect(t, s).hello(wire.Hello{TimeoutMS: sessionMS, Attempt: 1}); w.Code != wire.CodeNoQuorum {
				t.Errorf("told %s", w.Code.Name())
			}
		}
		testkit.Eventually(t, "both connections have ended", func() bool { return s.conns.count() == 0 })
		b := openBatch(s)
		if len(b.Waiters) == 0 {
			t.Fatal("no Hello waits")
		}
		for _, w := range b.Waiters {
			if w.conn != nil && w.conn.frames != nil {
				t.Error("a connection that has ended keeps its buffer")
			}
		}
		slow.gate <- struct{}{}
	})
	bubble.Run(t, "how many wait for this server to catch up", func(t *testing.T) {
		var log *barrierless
		s := startOne(t, func(c *Config) {
			c.ConnectionsMax = 1
			c.OpenLog = func(cfg consensus.Config, m consensus.Machine) (Log, error) {
				l, err := openLog(cfg, m)
				log = &barrierless{Log: l, waiting: make(chan consensus.Waiter, 3)}
				return log, err
			}
		})
		for range 3 {
			if w := connect(t, s).hello(wire.Hello{TimeoutMS: sessionMS, Attempt: 1, LastZxid: 1 << 40}); w.Code != wire.CodeNoQuorum {
				t.Errorf("told %s", w.Code.Name())
			}
			testkit.Eventually(t, "the connection has ended", func() bool { return s.conns.count() == 0 })
		}
		if n := len(log.waiting); n != 1 {
			t.Fatalf("%d wait, at most one may", n)
		}
		(<-log.waiting).BarrierDone(true, nil)
		if n := s.freshness.abandoned.Load(); n != 0 {
			t.Errorf("%d barriers count as abandoned after the log resumed", n)
		}
	})
}

// openBatch is a copy of the batch that is being filled.
func openBatch(s *Server) (open batch) {
	s.proposer.Add(func(b *batch) { open = *b })
	return open
}
