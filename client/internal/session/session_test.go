package session

import (
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

func TestBytesInFlightAreBounded(t *testing.T) {
	h := connected(t)
	const writes = 40
	for range writes {
		h.call(wire.Set, wire.DataMax)
	}
	if bytes, waiting := h.queue.bytes, len(h.queue.waiting); bytes > queueBytesMax || bytes < queueBytesMax/2 || waiting == 0 {
		t.Errorf("%d bytes are in flight, %d calls wait", bytes, waiting)
	}
	for range writes {
		h.reply()
	}
	if n := len(h.ready.Calls); n != writes || h.queue.bytes != 0 {
		t.Errorf("%d of %d calls have ended, %d bytes are in flight", n, writes, h.queue.bytes)
	}
}

// A large request that waits for room is not overtaken for ever by small ones.
func TestCallsThatWaitForRoomKeepTheirOrder(t *testing.T) {
	h := connected(t)
	var calls []*Call
	for range 20 {
		calls = append(calls, h.call(wire.Set, wire.DataMax))
	}
	calls = append(calls, h.call(wire.Get, 1))
	if last := h.queue.waiting[len(h.queue.waiting)-1]; last.Kind != wire.Get {
		t.Errorf("the last in the queue is a %v", last.Kind)
	}
	for range calls {
		h.reply()
	}
	if !slices.Equal(h.ready.Calls, calls) {
		t.Error("the calls have ended in another order")
	}
}

// A caller whose request is the only one writes it itself; the requests of many go out together.
func TestOnlyARequestThatIsAloneIsSentAtOnce(t *testing.T) {
	h := connected(t)
	for i, want := range []Sending{SendAlone, SendQueued, SendQueued, SendAlone} {
		if i == 2 { // nothing is in flight, but those before may still be on their way
			h.reply()
			h.reply()
		}
		if i == 3 {
			h.reply()
		}
		h.ready.Clear()
		h.call(wire.Get, 1)
		if h.ready.Send != want {
			t.Errorf("request %d: %v, want %v", i, h.ready.Send, want)
		}
	}
}

// What has come before a request was sent is no sign of silence after it, however late it is looked at; nor is what has come
// together with the welcome.
func TestWhatIsLookedAtLateIsNoSilence(t *testing.T) {
	for _, readAt := range []time.Time{{}, time.Now().Add(-time.Hour)} {
		h := connected(t)
		asked := h.now.Add(time.Second)
		h.Submit(&Call{Kind: wire.Get}, asked)
		if err := h.Step(&wire.ServerFrame{Kind: wire.EventFrame, Event: wire.Event{Zxid: 1, Path: "/a"}}, readAt); err != nil {
			t.Fatal(err)
		}
		if since := h.link.quietSince; since.Before(asked) {
			t.Errorf("quiet since %v before the newest request", asked.Sub(since))
		}
	}
}

func TestClockCountsTheTimeOfASuspension(t *testing.T) {
	var k clock
	start := time.Now()
	k.start(start)
	k.wall = k.wall.Add(-time.Hour) // the wall clock has gained an hour on the monotonic one
	if got := k.now(start.Add(time.Second)); got < session.Mono(time.Hour/time.Millisecond) {
		t.Errorf("the clock reads %d ms", got)
	}
	before := k.now(start.Add(2 * time.Second))
	k.wall = k.wall.Add(time.Hour) // set back by an hour
	if got := k.now(start.Add(3 * time.Second)); got != before+1000 {
		t.Errorf("a second took %d ms", got-before)
	}
}

func TestWatchesAreSetAgainInChunks(t *testing.T) {
	sizes := []int{0, 0, 0, wire.WatchBytesPerFrameMax + 1}
	if n := chunkOf(len(sizes), func(i int) int { return sizes[i] }); n != 3 {
		t.Errorf("a chunk of %d watches", n)
	}
}

// An event of a transaction proves only that everything before it has come.
func TestPositionSkipsWhatItHasHad(t *testing.T) {
	var p position
	p.reached(4)
	for _, z := range []znode.Zxid{5, 5, 7, 7, 7} {
		if !p.accepts(z) {
			t.Errorf("an event of %d is not new", z)
		}
	}
	p.resume() // on the next connection the events of 7 come again
	for i, want := range []bool{false, false, false, true} {
		if got := p.accepts(7); got != want {
			t.Errorf("event %d of 7: new is %v, want %v", i, got, want)
		}
	}
	if from, ok := p.missed(3, 9); !ok || from != 6 {
		t.Errorf("missing after %d, %v; want 6", from, ok)
	}
	if p.accepts(9) {
		t.Error("an event of a transaction that a gap covers is new")
	}
}

func TestBusySessionLeavesAfterItsPatience(t *testing.T) {
	h := connected(t)
	began := h.now
	h.Leave(began)
	var err error
	for err == nil && h.now.Sub(began) < 2*leavePatience {
		h.call(wire.Sync, 1) // so that no reply is the last
		h.now = h.now.Add(leavePatience / 10)
		err = h.Step(&wire.ServerFrame{Kind: wire.Reply, Xid: h.queue.head().xid}, h.now)
	}
	if waited := h.now.Sub(began); err != ErrLeaving || waited != leavePatience {
		t.Errorf("got %v after %v", err, waited)
	}
}

func TestWelcomeRejectsOldServer(t *testing.T) {
	h := newHarness(t, Config{Timeout: 10 * time.Second})
	check(t, "without replay", h.welcome(func(w *wire.Welcome) { w.Capabilities = 0 }), ErrOldServer)
	h = newHarness(t, Config{Stale: true})
	check(t, "without stale reads", h.welcome(func(w *wire.Welcome) { w.Code = wire.CodeVersionMismatch }), ErrOldServer)
}
