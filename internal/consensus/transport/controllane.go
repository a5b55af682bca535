package transport

import (
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

// controlLane sends heartbeats, votes and acknowledgements to one member.
//
// Dragonboat syncs and reads its log in the goroutine that produces heartbeats. While that
// goroutine is blocked, the lane repeats the last heartbeat or heartbeat response, so that a slow
// disk is not mistaken for a dead server. Raft tolerates duplicates. A repeat carries no ReadIndex
// context, so it confirms no read.
type controlLane struct {
	wake     chan struct{}       // capacity 1: send a keep-alive
	requests chan raftpb.Message // capacity 1: a message queued by the request method
	offers   chan raftpb.Message // capacity 1: the latest offer to send; see package offers
	overdue  *time.Timer

	responseDue atomic.Bool   // Raft has sent a heartbeat since the last response
	confirmed   atomic.Uint64 // the last ReadIndex context in a response

	mu          ioLock
	lane        lane
	heartbeat   raftpb.MessageBatch // contains the message to repeat
	heartbeatAt time.Time           // when Raft produced it
	ack         ack                 // the latest acknowledgement that was sent
}

// ack is a follower's acknowledgement of the log up to index.
type ack struct {
	term, index uint64
	at          time.Time
}

// repeats reports whether m is the same acknowledgement as a and follows it by less than within, so
// that it need not be sent. Any other acknowledgement is recorded in a.
//
// Duplicates arise because a follower also acknowledges an append that carries only the commit
// index. The leader needs the duplicate only if the first acknowledgement was lost, and in that
// case it sends another append after the next heartbeat.
func (a *ack) repeats(m *raftpb.Message, now time.Time, within time.Duration) bool {
	if m.Type != raftpb.ReplicateResp || m.Reject {
		return false
	}
	if m.Term == a.term && m.LogIndex == a.index && now.Sub(a.at) < within {
		return true
	}
	*a = ack{m.Term, m.LogIndex, now}
	return false
}

// open connects unless the lane is connected already.
func (c *controlLane) open() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lane.link != nil {
		return nil
	}
	return c.lane.connect()
}

// send writes batch on the caller's goroutine.
func (c *controlLane) send(batch raftpb.MessageBatch, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	after := c.lane.t.cfg.HeartbeatOverdue
	if len(batch.Requests) == 1 && c.ack.repeats(&batch.Requests[0], now, after/4) {
		return
	}
	for _, m := range batch.Requests {
		if m.Type == raftpb.Heartbeat {
			c.responseDue.Store(true)
		}
		if after > 0 && (m.Type == raftpb.Heartbeat || m.Type == raftpb.HeartbeatResp) {
			m.Hint, m.HintHigh = 0, 0
			repeat := batch
			repeat.Requests = append(c.heartbeat.Requests[:0], m)
			c.heartbeat, c.heartbeatAt = repeat, now
			c.overdue.Reset(after)
		}
	}
	c.lane.send(batch)
}

// lastHeartbeat returns when the latest heartbeat or heartbeat response was sent, except repeats.
func (c *controlLane) lastHeartbeat() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.heartbeatAt
}

// redundant reports whether the heartbeat response m can be hidden from Raft: Raft has sent no
// heartbeat since the previous response, and m confirms no new ReadIndex. See Transport.throttle.
func (c *controlLane) redundant(m *raftpb.Message) bool {
	confirms := m.Hint != 0 && c.confirmed.Swap(m.Hint) != m.Hint
	return !c.responseDue.Swap(false) && !confirms
}

func (c *controlLane) sendKeepAlive() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lane.send(keepAlive)
}

// request sends m, which does not come from Raft, without blocking. It may be lost.
func (c *controlLane) request(m raftpb.Message) {
	select {
	case c.requests <- m:
	default:
	}
}

// sendRequest sends m with the shard, sender and recipient of the latest heartbeat or heartbeat
// response. It drops m if there has been none.
func (c *controlLane) sendRequest(m raftpb.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if batch := c.heartbeat; len(batch.Requests) > 0 {
		latest := &batch.Requests[0]
		m.ShardID, m.From, m.To = latest.ShardID, latest.From, latest.To
		batch.Requests = []raftpb.Message{m}
		c.lane.send(batch)
	}
}

// run repeats overdue heartbeats until the lane's context is cancelled.
func (c *controlLane) run() {
	for {
		select {
		case <-c.wake:
			c.sendKeepAlive()
		case m := <-c.requests:
			c.sendRequest(m)
		case m := <-c.offers:
			c.sendRequest(m)
		case <-c.overdue.C:
			c.repeat()
		case <-c.lane.ctx.Done():
			c.mu.Lock()
			defer c.mu.Unlock()
			c.lane.disconnect()
			return
		}
	}
}

func (c *controlLane) repeat() {
	c.mu.Lock()
	defer c.mu.Unlock()
	t, m := c.lane.t, &c.heartbeat.Requests[0]
	leader := m.From
	if m.Type == raftpb.HeartbeatResp {
		leader = m.To
	}
	if !t.cfg.RepeatHeartbeat(leader, m.Term, time.Since(c.heartbeatAt)) {
		return
	}
	// A follower stops repeating its response if it no longer hears from the leader.
	if m.Type == raftpb.Heartbeat || time.Since(t.LastHeard(leader)) < t.cfg.HeartbeatOverdue {
		c.lane.send(c.heartbeat)
	}
	c.overdue.Reset(t.cfg.HeartbeatOverdue / 2)
}
