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

// outcomes returns a reply that says that the session ended after write last, and lists some writes.
func outcomes(last session.Seq, more bool, listed ...session.Seq) wire.ServerFrame {
	result, mark := wire.BeginOutcomesResult(nil, wire.OutcomesHead{Ended: true, Last: last})
	for _, seq := range listed {
		result = wire.AppendRecordedOutcome(result, seq, wire.AppendOutcome(nil, wire.Multi, znode.Zxid(seq), nil))
	}
	return wire.ServerFrame{Result: wire.EndOutcomesResult(result, mark, len(listed), more)}
}

func fate(cl *Call) string {
	switch {
	case cl.place != outside:
		return "pending"
	case cl.End == nil:
		return fmt.Sprintf("applied at %d", cl.Zxid)
	case cl.End.Unknown:
		return "unknown"
	}
	return "not applied"
}

func TestQueryFollowsPagesAcrossConnectionsAndSessions(t *testing.T) {
	h := connected(t)
	read := h.submit(wire.Sync)
	h.Abandon(h.submit(wire.Multi), h.now)
	writes := map[session.Seq]*Call{}
	for seq := session.Seq(2); seq <= 6; seq++ {
		writes[seq] = h.submit(wire.Multi)
	}
	h.Disconnected(io.EOF, h.now)
	unsent := h.submit(wire.Multi)
	h.Expire(io.EOF)
	check(t, "read", fate(read), "not applied")
	check(t, "unsent write", fate(unsent), "not applied")
	h.connect()
	h.Expire(io.EOF)
	h.connect()
	h.reconnect()
	check(t, "first page", h.sends(wire.Outcomes)[0].FromSeq, 2)
	h.Abandon(writes[3], h.now)
	h.ready.Clear()
	h.replyWith(outcomes(5, true, 3, 4))
	check(t, "second page", h.sends(wire.Outcomes)[0].FromSeq, 5)
	h.replyWith(outcomes(5, false, 5))
	for seq, want := range map[session.Seq]string{2: "unknown", 4: "applied at 4", 5: "applied at 5", 6: "not applied"} {
		check(t, fmt.Sprint("write ", seq), fate(writes[seq]), want)
	}
	check(t, "calls returned", len(h.ready.Calls), 4)
	h.reconnect()
	h.sends()
}

func TestUnansweredQueryLeavesOutcomeUnknown(t *testing.T) {
	for name, end := range map[string]func(*harness){
		"refused": func(h *harness) {
			h.replyWith(wire.ServerFrame{Code: wire.CodeNoAuth, Result: outcomes(0, false).Result})
		},
		"truncated":  func(h *harness) { h.replyWith(wire.ServerFrame{Result: outcomes(0, false).Result[:4]}) },
		"empty page": func(h *harness) { h.replyWith(outcomes(2, true)) },
		"not listed": func(h *harness) { h.replyWith(outcomes(2, false, 1)) },
		"closed":     func(h *harness) { h.End(Closed, io.EOF) },
		"timed out": func(h *harness) {
			h.Disconnected(io.EOF, h.now.Add(time.Second))
			check(t, "next tick", h.ready.Tick, outcomeWaitMax-time.Second)
			check(t, "early tick", h.Tick(h.now.Add(outcomeWaitMax-1)), nil)
			check(t, "open queries", len(h.queries), 1)
			check(t, "tick", h.Tick(h.now.Add(outcomeWaitMax)), nil)
		},
	} {
		h := connected(t)
		h.submit(wire.Multi)
		cl := h.submit(wire.Multi)
		h.Expire(io.EOF)
		check(t, "tick while offline", h.ready.Tick, outcomeWaitMax)
		h.connect()
		check(t, "tick while connected", h.ready.Tick, quietMax/2)
		end(h)
		check(t, name, fate(cl), "unknown")
		check(t, name+": open queries", len(h.queries), 0)
	}
}
