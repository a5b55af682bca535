package transport

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/consensus/internal/offers"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/readindex"
)

// contacts tracks the messages received from other replicas. It is safe for concurrent use.
type contacts struct {
	born   time.Time     // the stored arrival times are nanoseconds since born
	newest *atomic.Int64 // arrival of the latest message from any replica
	reads  *readindex.Record

	mu        sync.Mutex
	byReplica map[uint64]*contact // guarded by mu
}

// contact is this process's record of another replica.
type contact struct {
	replica uint64       // immutable
	heard   atomic.Int64 // arrival of its latest Raft message
	met     atomic.Bool  // [Config].Meet has accepted its response
	offers  offers.Follower

	mu           sync.Mutex
	promise      peerquery.Promise
	report       followerReport
	term         uint64          // the term in which acknowledged was received
	acknowledged uint64          // the last entry that it has acknowledged
	snapshot     uint64          // index of the latest snapshot sent to it
	transfer     context.Context // done when that snapshot's transfer ends
}

func (c *contact) progress(term uint64) (acknowledged, snapshot uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.term != term {
		return 0, c.snapshot
	}
	return c.acknowledged, c.snapshot
}

// beginSnapshot records that a snapshot is being sent to the replica, and returns a function to
// call when the transfer ends. If another transfer is in progress, it records nothing and instead
// returns a channel that is closed when that transfer ends.
func (c *contact) beginSnapshot(index uint64) (finish func(), earlier <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.transfer != nil && c.transfer.Err() == nil {
		return nil, c.transfer.Done()
	}
	c.snapshot = index
	c.transfer, finish = context.WithCancel(context.Background())
	return finish, nil
}

func newContacts(reads *readindex.Record) contacts {
	return contacts{born: time.Now(), newest: new(atomic.Int64), reads: reads, byReplica: make(map[uint64]*contact)}
}

// of returns the contact for a replica. Connections cache it to avoid the lock.
func (c *contacts) of(replica uint64) *contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byReplica[replica] == nil {
		c.byReplica[replica] = &contact{replica: replica}
	}
	return c.byReplica[replica]
}

// sending updates c.reads from outgoing messages: it publishes their commit index, and records the
// term that this replica leads and the first entry of that term. A new leader's first messages
// contain that entry.
func (c *contacts) sending(messages []raftpb.Message) {
	for i := range messages {
		m := &messages[i]
		if m.Type != raftpb.Replicate && m.Type != raftpb.Heartbeat {
			continue
		}
		c.reads.Publish(m.Commit)
		if led, _ := c.reads.Led(); led >= m.Term {
			continue
		}
		for _, e := range m.Entries {
			if e.Term == m.Term {
				c.reads.Lead(m.Term, e.Index)
				break
			}
		}
	}
}

// received records messages from another replica. self is this replica's ID.
func (c *contacts) received(from *contact, self uint64, messages []raftpb.Message) {
	now := max(1, int64(time.Since(c.born))) // at least 1, because 0 means "never heard from"
	c.newest.Store(now)
	from.heard.Store(now)
	for i := range messages {
		m := &messages[i]
		from.noteResponse(m)
		if p := c.promiseIn(self, m); p.Term > 0 && m.From == from.replica {
			from.mu.Lock()
			from.promise.Add(p)
			if m.Type == raftpb.ReplicateResp && (m.Term > from.term || m.Term == from.term && m.LogIndex > from.acknowledged) {
				from.term, from.acknowledged = m.Term, m.LogIndex
			}
			from.mu.Unlock()
		}
	}
}

// promiseIn returns the term, vote or log index that m proves its sender to have on disk, or the
// zero value. Raft saves these before sending them, with two exceptions that are ignored here: a
// leader's entries, which are sent before they are saved, and a PreVote's term, which is never
// saved.
func (c *contacts) promiseIn(self uint64, m *raftpb.Message) peerquery.Promise {
	switch {
	case m.Type == raftpb.RequestVote:
		return peerquery.Promise{Term: m.Term, Vote: m.From}
	case m.Type == raftpb.Heartbeat, isOffer(m):
		return peerquery.Promise{Term: m.Term, Committed: m.Commit}
	case m.Reject:
	case m.Type == raftpb.RequestVoteResp:
		return peerquery.Promise{Term: m.Term, Vote: self}
	case m.Type == raftpb.ReplicateResp:
		p := peerquery.Promise{Term: m.Term}
		if led, first := c.reads.Led(); led > 0 && led == m.Term && m.LogIndex >= first {
			p.Index = m.LogIndex
		}
		return p
	}
	return peerquery.Promise{}
}

// last returns when a replica's latest message arrived, or the zero time.
func (c *contacts) last(replica uint64) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if from := c.byReplica[replica]; from != nil && from.heard.Load() != 0 {
		return c.born.Add(time.Duration(from.heard.Load()))
	}
	return time.Time{}
}

// promise returns the latest term, vote and acknowledged index received from a replica, or the zero
// value.
func (c *contacts) promise(replica uint64) peerquery.Promise {
	c.mu.Lock()
	from := c.byReplica[replica]
	c.mu.Unlock()
	if from == nil {
		return peerquery.Promise{}
	}
	from.mu.Lock()
	defer from.mu.Unlock()
	return from.promise
}

func (c *contacts) silence() time.Duration {
	return time.Since(c.born) - time.Duration(c.newest.Load())
}
