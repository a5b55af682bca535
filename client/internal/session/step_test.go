package session

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/wire"
)

func TestValidityCountsFromFirstSendingOnConnection(t *testing.T) {
	h := connected(t)
	check(t, "after the welcome", h.validity(), validFor)
	for range 3 {
		h.pass(time.Second)
		h.submit(wire.Multi)
		h.sends(wire.Multi)
	}
	h.reply()
	check(t, "after the first reply", h.validity(), validFor-2*time.Second)
	h.replyWith(wire.ServerFrame{Code: wire.CodeWindowFull})
	check(t, "acknowledgment", h.sends(wire.Multi, wire.Multi)[0].Ack, 1)
	h.reply()
	check(t, "after a resend", h.validity(), validFor-time.Second)

	h.Disconnected(io.EOF, h.now)
	h.pass(time.Second)
	check(t, "slow welcome", h.welcome(func(*wire.Welcome) { h.pass(time.Second) }), nil)
	check(t, "after a slow welcome", h.validity(), validFor-time.Second)
	h.reply()
	check(t, "on a new connection", h.validity(), validFor)

	h.ready.Clear()
	h.ValidFor(h.now.Add(validFor - time.Millisecond))
	check(t, "lapsed early", h.ready.Lapsed, false)
	h.ValidFor(h.now.Add(validFor))
	check(t, "lapsed", h.ready.Lapsed, true)
}

func TestInvalidFrameClosesConnection(t *testing.T) {
	for name, step := range map[string]func(*harness) error{
		"event without a zxid":    func(h *harness) error { return h.Step(&wire.ServerFrame{Kind: wire.EventFrame}, h.now) },
		"reply without a request": func(h *harness) error { return h.answer(wire.ServerFrame{Xid: 1}) },
		"reply out of order":      func(h *harness) error { return h.answer(wire.ServerFrame{Xid: h.submit(wire.Sync).xid + 1}) },
		"malformed gap": func(h *harness) error {
			return h.answer(wire.ServerFrame{Xid: h.submit(wire.Multi).xid, Code: wire.CodeGap, Result: []byte{0xc1}})
		},
	} {
		if h := connected(t); step(h) == nil || len(h.ready.Calls) > 0 {
			t.Errorf("%s was accepted", name)
		}
	}
}

func TestResendsAreLimitedPerWrite(t *testing.T) {
	h := connected(t)
	for _, last := range []wire.Code{wire.CodeOK, wire.CodeWindowFull} {
		cl := h.submit(wire.Multi)
		for range resendsMax {
			h.replyWith(wire.ServerFrame{Code: wire.CodeWindowFull})
		}
		check(t, "connection kept", h.answer(wire.ServerFrame{Code: last}) == nil, last == wire.CodeOK)
		check(t, "sendings", cl.Sendings(), resendsMax+1)
	}
	err := h.answer(wire.ServerFrame{Code: wire.CodeGap})
	check(t, "gap before an acknowledged write", DetailOf(err), lostWrites(0, 1))
}

func TestWelcomeIsChecked(t *testing.T) {
	for _, c := range []struct {
		change func(*wire.Welcome)
		want   string
	}{
		{func(w *wire.Welcome) { w.Version++ }, "unexpected welcome"},
		{func(w *wire.Welcome) { w.SessionID++ }, "unexpected welcome"},
		{func(w *wire.Welcome) { w.LastSeq-- }, lostWrites(0, 1)},
		{func(w *wire.Welcome) { w.LastSeq++ }, foreignWrites(2, 1)},
		{func(w *wire.Welcome) { w.Code, w.Detail = wire.CodeVersionMismatch, "why" }, wire.CodeVersionMismatch.Error() + ": why"},
	} {
		h := connected(t)
		h.submit(wire.Multi)
		h.reply()
		h.Disconnected(io.EOF, h.now)
		if err := h.welcome(c.change); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
	h := newHarness(t, Config{})
	for _, code := range []wire.Code{wire.CodeOK, wire.CodeSessionExpired} {
		if err := h.welcome(func(w *wire.Welcome) { w.Code, w.SessionID = code, 0 }); err == nil || errors.Is(err, code) {
			t.Errorf("%s without a session: %v", code.Name(), err)
		}
	}
}

func TestWelcomeSetsZxidAndUsableLimits(t *testing.T) {
	h, want := connected(t), wire.DefaultLimits()
	check(t, "missing limits", usable(wire.Limits{}).Watches, want.Watches)
	want.Watches *= 2
	want.Window = 3
	check(t, "welcome", h.welcome(func(w *wire.Welcome) {
		w.Zxid, w.Limits = 9, want
		w.Limits.Ops, w.Limits.Page = 0, want.Page+1
	}), nil)
	check(t, "limits", *h.Limits(), want)
	check(t, "last zxid", h.LastZxid(), 9)
}

func TestStateReportsItsReason(t *testing.T) {
	h, expired, refused := connected(t), errors.New("expired"), errors.New("refused")
	is := func(want State, reason string) {
		t.Helper()
		state, err := h.State()
		check(t, "state", state, want)
		check(t, "reason", fmt.Sprint(err), reason)
	}
	h.Disconnected(io.EOF, h.now)
	is(Suspended, "EOF")
	h.Unreached(refused)
	is(Suspended, "refused")
	h.Expire(expired)
	h.Unreached(refused)
	is(Renewing, "expired; opening another session: refused")
	h.Unreached(nil)
	is(Renewing, "expired")
	h.connect()
	h.BeginClose(io.EOF)
	h.Expire(expired)
	h.Unreached(refused)
	h.Disconnected(refused, h.now)
	check(t, "late welcome", h.welcome(func(*wire.Welcome) {}), io.EOF)
	is(Closed, "EOF")
}

func TestStaleClientDatesItsReads(t *testing.T) {
	h := newHarness(t, Config{Stale: true})
	for _, code := range []wire.Code{wire.CodeBusy, wire.CodeVersionMismatch} {
		err := h.welcome(func(w *wire.Welcome) { w.Code = code })
		check(t, "hint", strings.Contains(DetailOf(err), "too old"), code == wire.CodeVersionMismatch)
	}
	check(t, "welcome", h.welcome(func(w *wire.Welcome) { w.SessionID, w.Zxid = 0, 9 }), nil)
	for age, want := range map[int64]time.Time{wire.AgeUnknown: {}, 0: h.now, 1000: h.now.Add(-time.Second)} {
		cl := h.call(wire.Get, 1)
		check(t, "age", h.Step(&wire.ServerFrame{Kind: wire.Age, AgeMS: age}, h.now), nil)
		h.reply()
		check(t, "up to date", cl.UpToDate, want)
	}
	h.Leave(h.now)
	check(t, "request before a move", h.queue.head().Kind, wire.Ping)
	hello := h.Hello(h.now)
	check(t, "version", hello.Version, wire.StaleVersion)
	check(t, "required zxid", hello.LastZxid, 0)
}

func omitSession(w *wire.Welcome) {
	w.SessionID, w.Cluster, w.Zxid = 0, wire.Cluster{1}, 9
	w.Capabilities |= wire.CanOmitSession
}

func TestReadOnlyClientOpensSessionOnOlderServer(t *testing.T) {
	h := newHarness(t, Config{ReadOnly: true})
	check(t, "welcome", h.welcome(omitSession), nil)
	check(t, "sessionless", h.Sessionless(), true)
	read := h.submit(wire.Get)
	h.Disconnected(errSilent, h.now)
	hello := h.Hello(h.now)
	check(t, "capability", hello.Capabilities&wire.CanOmitSession, wire.CanOmitSession)
	check(t, "required zxid", hello.LastZxid, 9)
	h.connect() // ignores the capability
	check(t, "session", h.ID(), 7)
	check(t, "sessionless", h.Sessionless(), false)
	check(t, "resent read", h.queue.head(), read)
}

func TestReadOnlyClientStaysInItsCluster(t *testing.T) {
	h := newHarness(t, Config{ReadOnly: true})
	check(t, "welcome", h.welcome(omitSession), nil)
	h.Disconnected(errSilent, h.now)
	err := h.welcome(func(w *wire.Welcome) { omitSession(w); w.Cluster = wire.Cluster{2} })
	_, other := err.(*OtherCluster)
	check(t, "other cluster", other, true)
	h.Displace(err)
	check(t, "state", h.state, Expired)
}

func TestWritingClientRejectsOmittedSession(t *testing.T) {
	check(t, "accepted", newHarness(t, Config{}).welcome(omitSession) == nil, false)
}

func TestFullWindowHoldsBackReadsOnlyBehindWrites(t *testing.T) {
	h := connected(t)
	h.limits.Window = 1
	first := h.submit(wire.Multi)
	h.submit(wire.Sync)
	second := h.submit(wire.Multi)
	h.submit(wire.Sync)
	h.sends(wire.Multi, wire.Sync)
	check(t, "abandoned", h.Abandon(second, h.now), true)
	check(t, "abandoned twice", h.Abandon(second, h.now), false)
	h.sends(wire.Sync)
	h.reply()
	check(t, "abandoned after its reply", h.Abandon(first, h.now), false)
}

func TestCallsBehindEventsAreLimited(t *testing.T) {
	h := connected(t)
	h.submit(wire.Sync)
	h.event(wire.Event{Zxid: 1})
	for range callsBehindEventsMax + 5 {
		h.submit(wire.Sync)
	}
	check(t, "in flight", len(h.queue.inFlight), callsBehindEventsMax)
	h.reply()
	check(t, "waiting after a reply", len(h.queue.waiting), 0)
}

func TestAbandonedReadMakesRoomWhileOffline(t *testing.T) {
	h := newHarness(t, Config{})
	oversized := h.call(wire.Get, queueBytesMax)
	check(t, "a lone oversized call", oversized.place, inFlight)
	h.submit(wire.Sync)
	h.Abandon(oversized, h.now)
	h.connect()
	h.sends(wire.Sync)
}

func TestRevokedWriteKeepsItsNumber(t *testing.T) {
	h := connected(t)
	cl := h.call(wire.Set, 100)
	h.Abandon(cl, h.now)
	h.reconnect()
	check(t, "number", h.sends(wire.Multi)[0].Seq, 1)
	h.reply()
	check(t, "bytes in flight", h.queue.bytes, 0)
}

func TestWithdrawnWriteKeepsReportedNumbers(t *testing.T) {
	h := newHarness(t, Config{})
	first, release, third := h.call(wire.Set, 100), h.submit(wire.Multi), h.call(wire.Set, 100)
	h.submit(wire.Multi)
	release.MustSend = true
	for _, cl := range []*Call{release, third, first} {
		h.Abandon(cl, h.now)
		check(t, "may be applied", cl.Numbered(), cl == release)
	}
	h.connect()
	for i, request := range h.sends(wire.Multi, wire.Multi, wire.Multi) {
		check(t, "number", int(request.Seq), i+1)
	}
}

func TestCloseEndsSessionOnlyIfAccepted(t *testing.T) {
	for code, want := range map[wire.Code]State{wire.CodeOK: Closed, wire.CodeThrottled: Connected} {
		h := connected(t)
		h.BeginClose(io.EOF)
		h.submit(wire.CloseSession)
		h.replyWith(wire.ServerFrame{Code: code})
		check(t, code.Name(), h.state, want)
	}
}

func TestTakenOverSessionKeepsItsWritesWhenServerDrains(t *testing.T) {
	h := newHarness(t, Config{Takeover: Takeover{ID: 7, Attempt: 5}})
	h.connect()
	cl := h.submit(wire.Multi)
	check(t, "reply", errors.Is(h.answer(wire.ServerFrame{Code: wire.CodeDraining}), wire.CodeDraining), true)
	h.Disconnected(io.EOF, h.now)
	check(t, "welcome", errors.Is(h.welcome(func(w *wire.Welcome) { w.Code = wire.CodeDraining }), wire.CodeDraining), true)
	write, _ := h.WriteOf(cl)
	check(t, "write", write, Write{Session: 7, Seq: 1, Kind: wire.Multi})
	write, unknown := h.WriteOf(h.submit(wire.Sync))
	check(t, "a read is named", write != Write{} || unknown, false)
}
