package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// Responses are ordered, so a read would otherwise wait out the delay of the write ahead of it.
func TestReadFlushesDeferredWrite(t *testing.T) {
	for _, queued := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := notStarted()
			b.proposer = proposer.New[waiter]()
			go b.proposer.Run(t.Context(), state.Header{}, func(*batch) {}, proposer.Log{Submit: func(context.Context, []byte) error { return nil }})
			c := newConn(b, nil, newNativeConn)
			b.proposer.Write(&c.writer, time.Hour, func(b *batch) { b.Commands.Write(1, 0, 0, nil) })
			c.writeDeferred = true
			if queued {
				c.queue.push(pending{})
			}
			c.enqueue(&wire.Request{Kind: wire.Get, Path: "/"}, responseForm{}, 1)
			synctest.Wait()
			if _, applied := b.proposer.Progress(); (applied == 1) != queued {
				t.Errorf("write queued = %t: %d entries applied", queued, applied)
			}
		})
	}
}

// The reader of a silent socket exits only seconds after the connection is closed.
func TestClosingConnectionFreesSchedulerWindow(t *testing.T) {
	b := notStarted()
	c, write := newConn(b, nil, newNativeConn), &tenant.Write{Namespace: "pay", Cost: 1}
	b.scheduler.Contention.Observe(0, 1, 1000, func(session.ID) string { return "" })
	b.scheduler.Contention.Observe(0, 2, 1, func(session.ID) string { return "" })
	for admitted := true; admitted; {
		_, admitted = b.scheduler.Admit(&c.scheduled, write)
	}
	b.scheduler.Hold(&c.scheduled, write)
	c.established = true
	c.goodbye(wire.CodeSessionMoved, "")
	if _, admitted := b.scheduler.Admit(new(tenant.Client), write); !admitted {
		t.Error("a write waits behind those of a closed connection")
	}
}

func TestFullBatchKeepsReaderBackpressured(t *testing.T) {
	c := newConn(notStarted(), nil, newNativeConn)
	c.backpressured.Store(true)
	c.writer.Blocked(true) // the scheduler proposes a held write
	c.writer.Blocked(false)
	if !c.backpressured.Load() {
		t.Error("the session is no longer credited with its unread heartbeats")
	}
}
