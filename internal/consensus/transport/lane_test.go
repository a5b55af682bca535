package transport

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

// gatedConn blocks large writes until open is closed.
type gatedConn struct {
	net.Conn
	open <-chan struct{}
}

func (c gatedConn) Write(p []byte) (int, error) {
	if len(p) > 10_000 {
		<-c.open
	}
	return c.Conn.Write(p)
}

// sendFromReplica2 sends one batch to replica 1 and returns that replica's inbox.
func sendFromReplica2(t *testing.T, configure func(*Config), messages ...raftpb.Message) inbox {
	t.Helper()
	members := twoMembers(t)
	to, in := bareTransport(t, listen(t), nil, 1, members, nil)
	from, _ := bareTransport(t, listen(t), nil, 2, members, nil, configure)
	conn, err := from.GetConnection(t.Context(), to.cfg.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	sendBatch(t, conn, members[2], messages...)
	return in
}

func TestHeartbeatOvertakesBlockedEntries(t *testing.T) {
	for _, kind := range []raftpb.MessageType{raftpb.Replicate, raftpb.Propose} {
		gate, open := context.WithTimeout(t.Context(), 30*time.Second)
		in := sendFromReplica2(t, func(c *Config) {
			c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := dialTCP(ctx, network, addr)
				return gatedConn{conn, gate.Done()}, err
			}
		}, message(kind, strings.Repeat("x", 1<<20)), message(raftpb.Heartbeat, ""))
		first := (<-in.batches).Requests[0].Type
		open()
		if first != raftpb.Heartbeat {
			t.Fatalf("%v arrived before the heartbeat", first)
		}
		if second := (<-in.batches).Requests[0].Type; second != kind {
			t.Errorf("got %v, want %v", second, kind)
		}
	}
}

func TestSuccessorIsHeardWhileItsDataLaneReconnects(t *testing.T) {
	members := twoMembers(t)
	to, in := bareTransport(t, listen(t), nil, 1, members, nil)
	var dials atomic.Int32
	redialed, open := make(chan struct{}), make(chan struct{})
	from, _ := bareTransport(t, listen(t), nil, 2, members, nil, func(c *Config) {
		c.MayForward = func(uint64, *raftpb.Entry) bool { return true }
		c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if dials.Add(1) == 3 { // after one for each lane
				close(redialed)
				select {
				case <-open:
				case <-ctx.Done():
				}
			}
			return dialTCP(ctx, network, addr)
		}
	})
	conn, err := from.GetConnection(t.Context(), to.cfg.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	sendBatch(t, conn, members[2], message(raftpb.Propose, "write"))
	<-in.batches

	from.NewEntrySender(t.Context()).Discard(1)
	<-redialed
	first := message(raftpb.Replicate, "first")
	first.Commit = 8
	sendBatch(t, conn, members[2], first)
	if m := (<-in.batches).Requests[0]; m.Type != raftpb.Heartbeat || m.Term != first.Term || m.Commit != 0 {
		t.Errorf("got %v of term %d with commit index %d, want a heartbeat that commits nothing", m.Type, m.Term, m.Commit)
	}
	close(open)
	if m := (<-in.batches).Requests[0]; m.Type != raftpb.Replicate {
		t.Errorf("got %v, want the append", m.Type)
	}
}

func TestRepeatedHeartbeatConfirmsNoRead(t *testing.T) {
	heartbeat := message(raftpb.Heartbeat, "")
	heartbeat.Hint, heartbeat.HintHigh = 7, 8
	repeats := 0
	in := sendFromReplica2(t, func(c *Config) {
		c.HeartbeatOverdue = time.Millisecond
		c.RepeatHeartbeat = func(leader, term uint64, _ time.Duration) bool {
			repeats++
			return leader == heartbeat.From && term == heartbeat.Term && repeats <= 2
		}
	}, heartbeat)
	for _, want := range []uint64{7 + 8, 0, 0} {
		if m := (<-in.batches).Requests[0]; m.Type != raftpb.Heartbeat || m.Hint+m.HintHigh != want {
			t.Errorf("got %v with ReadIndex context %d/%d", m.Type, m.Hint, m.HintHigh)
		}
	}
}

func TestHeartbeatResponsesPassOncePerHeartbeatOrRead(t *testing.T) {
	var c controlLane
	c.responseDue.Store(true)
	for i, step := range []struct {
		context   uint64
		redundant bool
	}{{0, false}, {0, true}, {7, false}, {0, true}, {7, true}, {8, false}} {
		if got := c.redundant(&raftpb.Message{Hint: step.context}); got != step.redundant {
			t.Errorf("response %d: redundant = %t", i, got)
		}
	}
}

func TestRepeatedAcknowledgementIsDroppedOnlyBriefly(t *testing.T) {
	const within = 20 * time.Millisecond
	var latest ack
	for i, step := range []struct {
		at          time.Duration
		term, index uint64
		reject      bool
		dropped     bool
	}{
		{term: 1, index: 5},
		{term: 1, index: 5, at: within - 1, dropped: true},
		{term: 1, index: 5, at: within - 1, reject: true},
		{term: 1, index: 5, at: within}, // the first may have been lost
		{term: 1, index: 6, at: within},
		{term: 2, index: 6, at: within},
	} {
		m := raftpb.Message{Type: raftpb.ReplicateResp, Term: step.term, LogIndex: step.index, Reject: step.reject}
		if got := latest.repeats(&m, time.Time{}.Add(step.at), within); got != step.dropped {
			t.Errorf("acknowledgement %d: dropped = %t", i, got)
		}
	}
}
