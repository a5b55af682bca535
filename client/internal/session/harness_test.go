package session

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/wire"
)

func check[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

// harness is a session whose server is the test.
type harness struct {
	*Session
	t   *testing.T
	now time.Time
}

// The harness grants a timeout of ten seconds, which gives these intervals.
const (
	validFor  = 8750 * time.Millisecond
	pingEvery = 10 * time.Second / pingsPerTimeout
)

func newHarness(t *testing.T, config Config) *harness {
	now := time.Now()
	return &harness{Session: New(config, now), t: t, now: now}
}

// connected returns a session that a server has just opened.
func connected(t *testing.T) *harness {
	t.Helper()
	h := newHarness(t, Config{Timeout: time.Minute, Renewal: RenewAlways})
	h.connect()
	return h
}

// welcome answers a new hello with a valid welcome, after change has modified it.
func (h *harness) welcome(change func(*wire.Welcome)) error {
	hello := h.Hello(h.now)
	w := &wire.Welcome{Version: hello.Version, Capabilities: wire.CanReplayOneShots, Server: 1, SessionID: 7, TimeoutMS: 10_000, Limits: wire.DefaultLimits(), LastSeq: h.queue.acked}
	change(w)
	return h.Welcome(w, h.now)
}

// connect lets a server welcome the session.
func (h *harness) connect() {
	h.t.Helper()
	if err := h.welcome(func(*wire.Welcome) {}); err != nil {
		h.t.Fatal(err)
	}
}

func (h *harness) reconnect() {
	h.t.Helper()
	h.Disconnected(io.EOF, h.now)
	h.connect()
}

func (h *harness) pass(d time.Duration) { h.now = h.now.Add(d) }

// call submits a request with a body of that many bytes.
func (h *harness) call(kind wire.Kind, bytes int) *Call {
	cl := &Call{Kind: kind, Body: make([]byte, bytes)}
	h.Submit(cl, h.now)
	return cl
}

// submit submits a well-formed request, unlike call.
func (h *harness) submit(kind wire.Kind) *Call {
	cl := &Call{Kind: kind, Body: wire.AppendRequestBody(nil, &wire.Request{Kind: kind})}
	h.Submit(cl, h.now)
	return cl
}

// answer delivers f as a reply, by default to the oldest call in flight.
func (h *harness) answer(f wire.ServerFrame) error {
	f.Kind = wire.Reply
	if f.Xid == 0 {
		f.Xid = h.queue.head().xid
	}
	if f.Code != wire.CodeOK && f.Result == nil {
		f.Result = wire.AppendArray(nil, 0)
	}
	return h.Step(&f, h.now)
}

// replyWith is like answer for a reply that must keep the connection open.
func (h *harness) replyWith(f wire.ServerFrame) {
	h.t.Helper()
	if err := h.answer(f); err != nil {
		h.t.Fatal(err)
	}
}

func (h *harness) reply() {
	h.t.Helper()
	h.replyWith(wire.ServerFrame{})
}

func (h *harness) event(e wire.Event) {
	h.t.Helper()
	if err := h.Step(&wire.ServerFrame{Kind: wire.EventFrame, Event: e}, h.now); err != nil {
		h.t.Fatal(err)
	}
}

// sends takes the output, which must consist of requests of the given kinds.
func (h *harness) sends(want ...wire.Kind) (requests []wire.Request) {
	h.t.Helper()
	var got []wire.Kind
	frames := wire.NewFrameReader(bytes.NewReader(h.Output()), wire.FrameMax)
	for body, err := frames.Next(); err != io.EOF; body, err = frames.Next() {
		var r wire.Request
		if err := errors.Join(err, wire.DecodeRequest(body, &r)); err != nil {
			h.t.Fatal(err)
		}
		requests, got = append(requests, r), append(got, r.Kind)
	}
	if !slices.Equal(got, want) || len(got) > 0 && h.ready.Send == SendNothing {
		h.t.Fatalf("sent %v in mode %d, want %v", got, h.ready.Send, want)
	}
	h.Sent(len(h.Output()))
	h.ready.Send = SendNothing
	return requests
}

func (h *harness) validity() time.Duration {
	left, _ := h.ValidFor(h.now)
	return left
}
