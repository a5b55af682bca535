package transport

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
)

// messageLink implements IConnection: it routes Dragonboat's messages to the lanes of one peer.
type messageLink struct {
	*peer
	close func()
}

// GetConnection implements ITransport. Dragonboat cancels ctx when it shuts down.
func (t *Transport) GetConnection(ctx context.Context, target string) (raftio.IConnection, error) {
	p := t.acquirePeer(target)
	unhook := context.AfterFunc(ctx, p.cancel)
	l := &messageLink{p, sync.OnceFunc(func() {
		unhook()
		p.release()
	})}
	if err := p.control.open(); err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

// Close implements IConnection.
func (l *messageLink) Close() { l.close() }

// SendMessageBatch implements IConnection. It retains the entries in batch, which are immutable.
// Messages are lost while there is no connection; it fails only during shutdown.
func (l *messageLink) SendMessageBatch(batch raftpb.MessageBatch) error {
	if l.t.cfg.AwaitDurable != nil {
		if err := l.t.cfg.AwaitDurable(promisedIndex(batch.Requests)); err != nil {
			return err
		}
	}
	if l.t.cfg.DurableTerm != nil {
		batch.Requests = withoutUnsavedTerm(batch.Requests, l.t.cfg.DurableTerm())
	}
	if l.t.cfg.Leadership != nil {
		batch.Requests = l.t.withoutUnguardedRemoval(batch.Requests)
	}
	if l.t.cfg.DurableIndex != nil {
		limitCommit(batch.Requests, l.t.cfg.DurableIndex())
	}
	l.t.contacts.sending(batch.Requests)
	l.t.applyOffers(batch.Requests)
	if len(batch.Requests) > 0 {
		l.replica.Store(batch.Requests[0].To)
	}
	if self, ok := l.t.cfg.Book.Entry(l.t.cfg.Replica); ok && self.Moves > 0 {
		batch.SourceAddress = self.Name + movedTo + self.Addr
	}
	now, control, queued := time.Now(), batch.Requests[:0], false
	for i := range batch.Requests {
		m := &batch.Requests[i]
		if m.Type == raftpb.RateLimit {
			continue // it would only wake the leader; see Transport.throttle
		}
		if m.Type == raftpb.HeartbeatResp {
			l.t.annotate(m)
		}
		if !carriesEntries(m) {
			control = append(control, *m)
			continue
		}
		queued = true
		pause, delayed := l.data.enqueue(batch, *m, now)
		if pause {
			l.pause(m.To)
		}
		if delayed {
			// The data lane needs two round trips to reconnect. Send a heartbeat so that the
			// previous leader learns of its successor at once.
			control = append(control, raftpb.Message{Type: raftpb.Heartbeat, ShardID: m.ShardID, From: m.From, To: m.To, Term: m.Term})
		}
	}
	if queued {
		signal(l.data.wake)
	}
	batch.Requests = control
	if len(control) > 0 {
		l.t.noteReadHeartbeat(batch, now)
		l.control.send(batch, now)
	}
	return l.control.lane.ctx.Err()
}

// pause reports a follower to Raft as unreachable. Raft then stops streaming entries to it, and
// instead sends one append per response, starting after the last acknowledged entry.
func (l *messageLink) pause(follower uint64) {
	l.t.deliver(raftpb.Message{Type: raftpb.Unreachable, From: follower})
}

// withoutUnsavedTerm drops the appends whose term is above saved, the term on disk.
//
// A sole voter elects itself and sends entries before it has saved the new term. After a crash it
// would lead the same term again, with other entries at the same indexes.
func withoutUnsavedTerm(messages []raftpb.Message, saved uint64) []raftpb.Message {
	for i := 0; i < len(messages); i++ {
		if m := &messages[i]; m.Type == raftpb.Replicate && m.Term > saved {
			messages = slices.Delete(messages, i, i+1)
			i--
		}
	}
	return messages
}

// promisedIndex returns the highest index that messages acknowledge or declare committed.
func promisedIndex(messages []raftpb.Message) (index uint64) {
	for i := range messages {
		switch m := &messages[i]; m.Type {
		case raftpb.ReplicateResp:
			index = max(index, m.LogIndex)
		case raftpb.Replicate, raftpb.Heartbeat:
			index = max(index, m.Commit)
		}
	}
	return index
}

// limitCommit caps the commit index in messages at saved; see disk.DurableIndex.CommitLimit.
//
// A leader sends entries before saving them. That is safe if other voters are needed to commit
// them, but a sole voter sends them already committed. A non-voter would then apply and acknowledge
// entries that are lost if the voter crashes.
func limitCommit(messages []raftpb.Message, saved uint64) {
	for i := range messages {
		if m := &messages[i]; m.Type == raftpb.Replicate || m.Type == raftpb.Heartbeat {
			m.Commit = min(m.Commit, saved)
		}
	}
}
