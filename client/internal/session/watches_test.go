package session

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// watch submits a read that sets a one-shot watch on path.
func (h *harness) watch(path string) (*Watch, *Call) {
	w := &Watch{Key: WatchKey{wire.WatchData, path}}
	body := wire.AppendRequestBody(nil, &wire.Request{Kind: wire.Exists, Path: path, Watch: true})
	cl := &Call{Kind: wire.Exists, Body: body, Watch: w, Arms: w.Key}
	h.Submit(cl, h.now)
	return w, cl
}

// stream adds a persistent watch that starts after since, or now if that is 0.
func (h *harness) stream(since znode.Zxid) *Stream {
	st := &Stream{Path: "/a", Mode: wire.Recursive, Options: wire.ReportHidden}
	if since != 0 {
		st.Since(since)
	}
	h.AddStream(st, h.now)
	return st
}

func TestWatchesResumeFromLastCompleteTransaction(t *testing.T) {
	h := connected(t)
	resumesFrom := func(want znode.Zxid) {
		t.Helper()
		h.reconnect()
		sent := h.sends(wire.SetWatches, wire.AddWatches)
		check(t, "one-shot watches", sent[0].Since, want)
		check(t, "persistent watch", sent[1].WatchList[0].Since, want)
	}
	h.watch("/a")
	h.stream(0)
	h.reply()
	check(t, "restoring a new watch", h.Restoring(), false)
	h.replyWith(wire.ServerFrame{Zxid: 5})
	resumesFrom(5)
	h.event(wire.Event{Zxid: 8, Path: "/other"}) // says nothing about watches that are not set yet
	resumesFrom(5)
	for range 2 {
		check(t, "restoring", h.Restoring(), true)
		h.replyWith(wire.ServerFrame{Zxid: 8})
	}
	check(t, "restoring afterwards", h.Restoring(), false)
	h.event(wire.Event{Zxid: 10, Path: "/other"})
	h.event(wire.Event{Zxid: 20, Type: wire.EventGap, Watch: 99})
	check(t, "last zxid", h.LastZxid(), 20)
	resumesFrom(9)
}

func TestRenewalEndsWatchesAndResumesStreams(t *testing.T) {
	h := connected(t)
	st := h.stream(0)
	w, _ := h.watch("/a")
	h.replyWith(wire.ServerFrame{Zxid: 3})
	check(t, "restoring", h.Restoring(), false)
	h.replyWith(wire.ServerFrame{Zxid: 5})
	h.Expire(io.EOF)
	h.Expire(io.EOF)
	check(t, "renewals", h.Renewals(), 1)
	check(t, "one-shot watch", w.Err, io.EOF)
	h.connect()
	h.event(wire.Event{Zxid: 9, Path: "/other"})
	check(t, "position", h.Complete(st), 5)
	h.ready.Clear()
	h.reply()
	check(t, "streams announced again", len(h.ready.Streams), 0)
}

func TestStreamReportsOnlyNewPartOfGap(t *testing.T) {
	h := connected(t)
	st := h.stream(5)
	h.event(wire.Event{Type: wire.EventGap, Watch: st.ID, From: 1, Zxid: 5})
	h.event(wire.Event{Type: wire.EventGap, Watch: st.ID, From: 1, Zxid: 7})
	if got := h.ready.Events; len(got) != 1 || got[0].From != 5 || got[0].Path != st.Path {
		t.Errorf("got %+v", got)
	}
}

func TestStreamRemovedBeforeItIsSetEndsOnce(t *testing.T) {
	h := connected(t)
	st := h.stream(5)
	h.RemoveStream(st, io.EOF, h.now)
	h.RemoveStream(st, io.EOF, h.now)
	check(t, "added", st.Added(), true)
	h.sends(wire.AddWatches, wire.RemoveWatch)
	h.replyWith(wire.ServerFrame{Zxid: 9})
	check(t, "position", h.Complete(st), 5)

	h.Disconnected(io.EOF, h.now)
	h.RemoveStream(h.stream(0), io.EOF, h.now)
	h.connect()
	h.sends()
}

func TestOnlyAcceptedStreamsShareARequest(t *testing.T) {
	h := connected(t)
	for range 4 {
		h.stream(0)
	}
	h.reply()
	h.reply()
	h.Disconnected(io.EOF, h.now)
	check(t, "welcome", h.welcome(func(*wire.Welcome) {}), nil)
	first := h.sends(wire.AddWatches, wire.AddWatches, wire.AddWatches)[0].WatchList
	check(t, "watches in the first request", len(first), 2)
	check(t, "options", first[0].Options, wire.ReportHidden)
}

func TestWriteWaitsForReplays(t *testing.T) {
	h := connected(t)
	h.stream(0)
	h.stream(5)
	h.stream(5)
	h.submit(wire.Sync)
	h.submit(wire.Multi)
	h.submit(wire.Sync)
	h.Abandon(h.submit(wire.Sync), h.now)
	h.sends(wire.AddWatches, wire.AddWatches, wire.AddWatches, wire.Sync)
	for range 3 {
		h.sends()
		h.pass(time.Second)
		h.reply()
	}
	h.sends(wire.Multi, wire.Sync)
	h.reply()
	h.reply()
	check(t, "validity", h.validity(), validFor)
	h.submit(wire.Multi)
	h.sends(wire.Multi)
}

func TestResendDoesNotRepeatStreams(t *testing.T) {
	for _, code := range []wire.Code{wire.CodeOK, wire.CodeNoLease, wire.CodeSessionExpired} {
		h := connected(t)
		h.submit(wire.Multi)
		h.submit(wire.Sync)
		first, second := h.stream(0), h.stream(0)
		sent := h.sends(wire.Multi, wire.Sync, wire.AddWatches, wire.AddWatches)
		h.replyWith(wire.ServerFrame{Code: wire.CodeWindowFull})
		h.sends(wire.Multi, wire.Sync)
		h.replyWith(wire.ServerFrame{Xid: sent[1].Xid})
		check(t, "added by another reply", first.Added(), false)
		h.replyWith(wire.ServerFrame{Xid: sent[2].Xid, Zxid: 4})
		check(t, "last zxid", h.LastZxid(), 4)
		err := h.answer(wire.ServerFrame{Xid: sent[3].Xid, Code: code})
		check(t, "rejected", errors.Is(err, code), code != wire.CodeOK)
		check(t, "added", second.Added(), code == wire.CodeOK)
	}
}

func TestUnusedWatchIsForgotten(t *testing.T) {
	for name, end := range map[string]func(*harness, *Watch, *Call){
		"refused": func(h *harness, _ *Watch, _ *Call) { h.replyWith(wire.ServerFrame{Code: wire.CodeNoAuth}) },
		"abandoned and answered": func(h *harness, _ *Watch, cl *Call) {
			h.Abandon(cl, h.now)
			h.reply()
			h.sends(wire.RemoveWatch)
		},
		"abandoned and disconnected": func(h *harness, _ *Watch, cl *Call) {
			h.Abandon(cl, h.now)
			h.reconnect()
		},
		"abandoned offline": func(h *harness, _ *Watch, cl *Call) {
			h.Disconnected(io.EOF, h.now)
			h.Abandon(cl, h.now)
			h.connect()
		},
		"removed offline": func(h *harness, w *Watch, _ *Call) {
			h.reply()
			h.Disconnected(io.EOF, h.now)
			h.RemoveWatch(w, io.EOF, h.now)
			h.connect()
		},
		"fired before a refused restore": func(h *harness, w *Watch, _ *Call) {
			h.reply()
			h.reconnect()
			h.sends(wire.SetWatches)
			h.event(wire.Event{Zxid: 1, Path: "/a"})
			h.replyWith(wire.ServerFrame{Code: wire.CodeTooMany})
			h.RemoveWatch(w, io.EOF, h.now)
			check(h.t, "error after an event", w.Err, nil)
		},
		"fired before a refused read": func(h *harness, _ *Watch, _ *Call) {
			h.reconnect()
			h.reply()
			h.watch("/a")
			h.sends(wire.Exists, wire.Exists)
			h.event(wire.Event{Zxid: 1, Path: "/a"})
			h.replyWith(wire.ServerFrame{Code: wire.CodeNoAuth})
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := connected(t)
			w, cl := h.watch("/a")
			h.sends(wire.Exists)
			end(h, w, cl)
			h.sends()
			check(t, "watches", len(h.watches.table), 0)
			h.reconnect()
			check(t, "bytes in flight", h.queue.bytes, 0)
		})
	}
}

func TestStreamResumesFromItsReplyAtLaggingServer(t *testing.T) {
	h := connected(t)
	h.event(wire.Event{Zxid: 100})
	h.reconnect()
	st := h.stream(0)
	h.replyWith(wire.ServerFrame{Zxid: 5})
	check(t, "position", h.Complete(st), 5)
}

func TestResendKeepsDeferredStream(t *testing.T) {
	h := connected(t)
	h.submit(wire.Multi)
	h.stream(5)
	h.submit(wire.Multi)
	h.stream(0)
	sent := h.sends(wire.Multi, wire.AddWatches)
	h.replyWith(wire.ServerFrame{Code: wire.CodeWindowFull})
	h.replyWith(wire.ServerFrame{Xid: sent[1].Xid})
	h.sends(wire.Multi, wire.Multi, wire.AddWatches)
}
