package transport

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftpb"
	"github.com/rs/zerolog"

	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
)

// levelled starts replica 1, whose release says info about itself. admitted gets the level that the sender of each message has stated.
func levelled(t *testing.T, info *peerquery.Info, admitted chan uint64, refusal error) (addr string, arrived <-chan raftpb.MessageBatch) {
	t.Helper()
	in := make(chan raftpb.MessageBatch, 10)
	tr := New(Config{
		Listener: listen(t), Shard: shardID, Replica: 1, Members: map[uint64]string{2: twoMembers(t)[2]}, Log: zerolog.Nop(), Metrics: metrics.NewSet(),
		Answer: func(peerquery.Question) peerquery.Answer { return peerquery.Answer{Replica: 1, Info: info} },
		Admit: func(from, level uint64) error {
			admitted <- level
			return refusal
		},
	})
	tr.Release()
	tr.Create(config.NodeHostConfig{}, func(b raftpb.MessageBatch) { in <- b }, nil)
	if err := tr.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tr.Close() })
	return tr.cfg.Listener.Addr().String(), in
}

func TestMessagesGoOnlyToServersThatKnowTheLevel(t *testing.T) {
	for name, c := range map[string]struct {
		info  *peerquery.Info
		knows bool
	}{
		"released before levels": {nil, false},
		"older":                  {&peerquery.Info{RaftAddr: twoMembers(t)[1], NewestLevel: 1}, false},
		"of the same release":    {&peerquery.Info{RaftAddr: twoMembers(t)[1], NewestLevel: 2}, true},
	} {
		t.Run(name, func(t *testing.T) {
			admitted := make(chan uint64, 10)
			addr, arrived := levelled(t, c.info, admitted, nil)
			from, _ := bareTransport(t, listen(t), nil, 2, nil, nil)
			var level atomic.Uint64
			level.Store(1)
			from.cfg.Level = level.Load
			conn, err := from.GetConnection(t.Context(), addr)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			send := func(cmd string) {
				t.Helper()
				m := message(raftpb.Replicate, cmd)
				m.Term += level.Load() // or flow control would strip the entry as a duplicate
				sendBatch(t, conn, "", m)
			}
			send("of the first level")
			if <-arrived; <-admitted != 0 {
				t.Error("a server of the first level has stated one: servers of the released version would close the connection")
			}

			level.Store(2) // while the connection is open
			send("of level 2")
			if !c.knows {
				p := conn.(*messageLink)
				waitFor(t, "the data lane to disconnect", func() bool { p.data.mu.Lock(); defer p.data.mu.Unlock(); return p.data.conn == nil })
				p.control.sendKeepAlive()
				if err := from.Failure(addr); err == nil || !strings.Contains(err.Error(), "does not support feature level 2") {
					t.Errorf("why there is no connection: %v", err)
				}
				if _, err := from.GetSnapshotConnection(t.Context(), addr); err == nil {
					t.Error("it would get a snapshot")
				}
				if len(arrived) > 0 {
					t.Error("the message has arrived")
				}
				return
			}
			if got := (<-arrived).Requests[0].Entries[0].Cmd; string(got) != "of level 2" || <-admitted != 2 {
				t.Errorf("%q has arrived", got)
			}
		})
	}
}

func TestMessagesThatAreNotAdmittedEndTheConnection(t *testing.T) {
	admitted := make(chan uint64, 10)
	addr, arrived := levelled(t, nil, admitted, errors.New("the directory cannot be marked"))
	c := dial(t, addr)
	batch := raftpb.MessageBatch{Requests: []raftpb.Message{message(raftpb.Heartbeat, "")}}
	if _, err := c.Write(frame(frameMessages, mustMarshal(t, &batch))); err != nil {
		t.Fatal(err)
	}
	closedByPeer(t, c, frameTimeout)
	if <-admitted != 0 || len(arrived) > 0 {
		t.Error("the message has arrived")
	}
}

// Both lanes reconnect at a new level. Proposals that are lost meanwhile would wait for a timeout.
func TestNewLevelDoesNotInterruptTheDataLane(t *testing.T) {
	addr, arrived := levelled(t, &peerquery.Info{RaftAddr: twoMembers(t)[1], NewestLevel: 2}, make(chan uint64, 10), nil)
	var level atomic.Uint64
	level.Store(1)
	from, _ := bareTransport(t, listen(t), nil, 2, nil, nil, func(c *Config) { c.Level = level.Load })
	conn, err := from.GetConnection(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	deliver := func(m raftpb.Message) {
		t.Helper()
		sendBatch(t, conn, "", m)
		<-arrived
	}
	deliver(message(raftpb.Propose, "at level 1"))
	level.Store(2)
	deliver(message(raftpb.Propose, "at level 2"))
	data := &conn.(*messageLink).data
	data.mu.Lock()
	socket := data.conn
	data.mu.Unlock()
	deliver(message(raftpb.Heartbeat, ""))
	if socket == nil || socket.SetReadDeadline(time.Time{}) != nil {
		t.Error("the control lane has closed the data lane's connection")
	}
}
