package session

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// wait ticks for d without a response, and returns the error that closes the connection.
func (h *harness) wait(d time.Duration) error {
	for end := h.now.Add(d); h.now.Before(end); {
		h.now = h.now.Add(100 * time.Millisecond)
		if err := h.Tick(h.now); err != nil {
			return err
		}
	}
	return nil
}

func TestSilenceLimitGrowsOnlyForRetriedUpload(t *testing.T) {
	for bytes, want := range map[int]error{100: errSilent, wire.DataMax: nil} {
		h := connected(t)
		h.call(wire.Set, bytes)
		if err := h.wait(3 * time.Second); err != errSilent {
			t.Fatalf("%d bytes, first attempt: %v", bytes, err)
		}
		h.Disconnected(errSilent, h.now)
		h.connect()
		if err := h.wait(6 * time.Second); err != want {
			t.Errorf("%d bytes, second attempt: %v, want %v", bytes, err, want)
		}
	}
}

func TestPartialResponseKeepsConnectionButNotValidity(t *testing.T) {
	h := connected(t)
	h.call(wire.Get, 1)
	for range 9 {
		if err := h.wait(time.Second); err != nil {
			t.Fatal(err)
		}
		h.Receiving(h.now)
	}
	if left, _ := h.ValidFor(h.now); left > 0 {
		t.Errorf("the session counts as valid for another %v", left)
	}
}

// tickAfter ticks once after d, and checks what the session sends.
func (h *harness) tickAfter(d time.Duration, want ...wire.Kind) []wire.Request {
	h.t.Helper()
	h.pass(d)
	check(h.t, "tick", h.Tick(h.now), nil)
	return h.sends(want...)
}

func TestIdleSessionSleepsUntilItsPing(t *testing.T) {
	h := connected(t)
	h.tickAfter(quietMax - 1)
	check(t, "tick after recent traffic", h.ready.Tick, quietMax/2)
	h.tickAfter(1)
	check(t, "tick while idle", h.ready.Tick, pingEvery-quietMax)
	ping := h.tickAfter(h.ready.Tick, wire.Ping)[0]
	check(t, "tick after a ping", h.ready.Tick, quietMax/2)
	err := h.answer(wire.ServerFrame{Xid: ping.Xid, Code: wire.CodeNoLease})
	check(t, "refused ping", fmt.Sprint(err), wire.CodeNoLease.Error())
	check(t, "validity", h.validity(), validFor-pingEvery.Truncate(time.Millisecond))
}

func TestSilentServerIsPingedAndThenLeft(t *testing.T) {
	h := connected(t)
	h.tickAfter(silenceMax)
	h.submit(wire.Sync)
	check(t, "tick after a request", h.ready.Tick, quietMax/2)
	h.tickAfter(quietMax-1, wire.Sync)
	h.tickAfter(1, wire.Ping)
	check(t, "at the silence limit", h.Tick(h.now.Add(silenceMax-quietMax)), errSilent)
}

func TestServerThatOnlyAnswersPingsIsLeft(t *testing.T) {
	h := connected(t)
	pongs := func() {
		for range 9 {
			h.replyWith(wire.ServerFrame{Xid: h.tickAfter(time.Second, wire.Ping)[0].Xid})
			h.tickAfter(0)
		}
	}
	h.pass(2 * time.Second)
	h.submit(wire.Sync)
	h.submit(wire.Sync)
	h.sends(wire.Sync, wire.Sync)
	pongs()
	h.reply() // progress restarts the wait
	pongs()
	h.tickAfter(time.Second, wire.Ping)
	check(t, "after a timeout", h.Tick(h.now), errStuck)
}

// Events show that the server is alive, but only pongs extend the session's validity.
func TestSessionBehindEventsKeepsPinging(t *testing.T) {
	h := connected(t)
	h.submit(wire.Sync)
	h.sends(wire.Sync)
	eventAfter := func(d time.Duration, want ...wire.Kind) {
		t.Helper()
		h.pass(d)
		h.event(wire.Event{Zxid: 1})
		h.tickAfter(0, want...)
	}
	eventAfter(2500 * time.Millisecond)
	eventAfter(100*time.Millisecond, wire.Ping)
	for range pingsMax - 1 {
		eventAfter(pingEvery/2 - 1)
		eventAfter(1, wire.Ping)
	}
	eventAfter(pingEvery)
}

func TestIdleSessionAcknowledgesLargeRepliesOnce(t *testing.T) {
	h := connected(t)
	h.submit(wire.Multi)
	h.replyWith(wire.ServerFrame{Result: make([]byte, session.WindowShareBytes)})
	h.submit(wire.Sync)
	h.reply()
	h.tickAfter(pingEvery-1, wire.Multi, wire.Sync)
	h.tickAfter(1, wire.Multi)
	h.reply()
	h.tickAfter(pingEvery, wire.Ping)
}

func TestUploadGraceEndsWithTheUpload(t *testing.T) {
	h := connected(t)
	h.call(wire.Set, 2*wire.DataMax)
	h.call(wire.Set, uploadRateMin-wire.RequestHeadMax)
	check(t, "first attempt", h.wait(silenceMax), errSilent)
	h.reconnect()
	check(t, "both writes", h.uploadGrace(), h.Timeout())
	h.reply()
	check(t, "second write", h.uploadGrace(), time.Second)
	h.reply()
	h.call(wire.Get, 1)
	h.call(wire.Set, uploadBytesMin)
	h.reply()
	check(t, "a later write", h.uploadGrace(), 0)
}

func TestLastingSessionIsNotKeptAlive(t *testing.T) {
	h := newHarness(t, Config{Takeover: Takeover{ID: 7, Lasting: true}})
	h.connect()
	h.reconnect()
	h.tickAfter(time.Minute)
}

func TestSessionLeavesOnlyAtSafeMoment(t *testing.T) {
	for name, c := range map[string]struct {
		watched   wire.Code
		closing   error
		exporting bool
		delay     time.Duration
		want      error
	}{
		"watching a node":         {want: ErrLeaving},
		"watching an absent node": {watched: wire.CodeNoNode, want: ErrLeaving},
		"closing":                 {closing: io.EOF},
		"exporting":               {exporting: true},
		"half the timeout left":   {delay: validFor - 5*time.Second, want: ErrLeaving},
		"less left":               {delay: validFor - 4999*time.Millisecond},
	} {
		h := connected(t)
		h.watch("/a")
		h.replyWith(wire.ServerFrame{Code: c.watched})
		h.Leave(h.now)
		h.sends(wire.Exists, wire.Sync)
		h.BeginClose(c.closing)
		h.SetExporting(c.exporting)
		h.pass(c.delay)
		check(t, name, h.answer(wire.ServerFrame{}), c.want)
		h.pass(2*leavePatience + 1)
		check(t, name+", much later", h.answer(wire.ServerFrame{Xid: h.submit(wire.Sync).xid}), nil)
	}
	for timeout, want := range map[time.Duration]bool{leaveTimeoutMin - 1: false, leaveTimeoutMin: true} {
		check(t, "movable", newHarness(t, Config{Timeout: timeout}).Movable(), want)
	}
}

func TestLargeWriteWaitsForItsTurn(t *testing.T) {
	h := connected(t)
	h.pass(2 * time.Second)
	set := znode.Op{Kind: znode.OpSet, Path: "/a", Data: make([]byte, uploadBytesMin)}
	h.Submit(request(&wire.Request{Kind: wire.Set, Ops: []znode.Op{set}}), h.now)
	h.sends(wire.Set)
	for range turnWaitMax/time.Second - 1 {
		h.replyWith(wire.ServerFrame{Xid: h.tickAfter(time.Second, wire.Ping)[0].Xid})
		h.tickAfter(0)
	}
	h.tickAfter(time.Second, wire.Ping)
	check(t, "after the longest wait", h.Tick(h.now), errStuck)
}
