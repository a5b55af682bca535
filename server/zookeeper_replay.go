package server

import (
	"maps"
	"sync"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// eventCursors prevents duplicate events when ZooKeeper clients restore persistent watches.
//
// A reconnecting client reports the zxid of its last response, but it may have received later
// events. Only the server that had the session's previous connection knows which events were sent,
// and that server replays the events after them. Any other server, like ZooKeeper, replays nothing
// from before the reconnect.
type eventCursors struct {
	mu        sync.Mutex
	bySession map[session.ID]*eventCursor
	pruneAt   int
}

type eventCursor struct {
	attempt session.Attempt
	sent    atomic.Uint64 // upper bound on the zxids of the events sent to the session
}

// resume returns the newest zxid whose events may have been sent to a reattached session. now is
// the zxid at which it was reattached.
func (cs *eventCursors) resume(id session.ID, previous session.Attempt, now znode.Zxid) znode.Zxid {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c := cs.bySession[id]; c != nil && c.attempt == previous {
		return znode.Zxid(c.sent.Load())
	}
	return now
}

// track returns a new cursor, and drops obsolete ones in amortized constant time. The caller holds
// the state lock.
func (cs *eventCursors) track(id session.ID, attempt session.Attempt, sessions *session.Table) *eventCursor {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if len(cs.bySession) >= cs.pruneAt {
		maps.DeleteFunc(cs.bySession, func(id session.ID, c *eventCursor) bool {
			info, _ := sessions.Get(id)
			return info.Attempt != c.attempt
		})
		cs.pruneAt = 2 * len(cs.bySession)
	}
	cs.bySession[id] = &eventCursor{attempt: attempt}
	return cs.bySession[id]
}

// advanceCursor records the events sent so far. The caller holds the state lock and c.mu.
func (c *zookeeperConn) advanceCursor() {
	newest, persistent := c.client.NewestEvent()
	if !persistent || c.stale {
		return
	}
	if c.cursor == nil {
		c.cursor = c.port.cursors.track(c.id, c.attempt, c.replica.locked().Sessions())
	}
	c.cursor.sent.Store(uint64(max(newest, c.view.Seen)))
}
