package transport

import (
	"cmp"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

// readHeartbeat is a heartbeat that carried a ReadIndex context. It is immutable.
type readHeartbeat struct {
	batch   raftpb.MessageBatch // without requests
	message raftpb.Message      // its Commit is the highest sent to any voter in the term
	at      time.Time
}

// noteReadHeartbeat records that Raft is sending heartbeats for a ReadIndex, which only voters get.
func (t *Transport) noteReadHeartbeat(batch raftpb.MessageBatch, now time.Time) {
	for i := range batch.Requests {
		m := &batch.Requests[i]
		if m.Type != raftpb.Heartbeat || m.Hint == 0 {
			continue
		}
		latest := &readHeartbeat{batch: batch, message: *m, at: now}
		latest.batch.Requests = nil
		if previous := t.readHeartbeat.Load(); previous != nil && previous.message.Term == m.Term {
			latest.message.Commit = max(m.Commit, previous.message.Commit)
		}
		t.readHeartbeat.Store(latest)
	}
}

// supplyHeartbeat sends a heartbeat to a member that Raft is currently skipping. Raft sends
// non-voters no heartbeats while a ReadIndex is pending, but it resends a lost append only after a
// heartbeat response, so they could stall. The extra heartbeat has no ReadIndex context, so its
// response confirms no read.
func (t *Transport) supplyHeartbeat(id uint64, probed *peer) {
	latest := t.readHeartbeat.Load()
	if latest == nil || time.Since(latest.at) >= t.cfg.HeartbeatOverdue {
		return
	}
	p := cmp.Or(t.peerOf(id), probed)
	if time.Since(p.control.lastHeartbeat()) < t.cfg.HeartbeatOverdue {
		return
	}
	m := latest.message
	m.To, m.Hint, m.HintHigh = id, 0, 0
	m.Commit = min(m.Commit, t.Acknowledged(id, m.Term))
	batch := latest.batch
	batch.Requests = []raftpb.Message{m}
	p.control.send(batch, time.Now())
}
