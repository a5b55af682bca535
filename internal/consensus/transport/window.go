package transport

import (
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

// window is the flow control for one follower. Dragonboat has none: it resends unacknowledged
// entries after every heartbeat response while it searches for the end of a follower's log, and
// afterwards streams without a limit.
//
// The window tracks the run: the contiguous range of entries sent on the current connection. It
// strips entries from appends but never drops an append. An emptied append travels behind the
// entries already sent, so the follower's response to it shows whether they arrived, and no
// retransmission timer is needed. A stripped append is still one that the leader could have sent,
// so Raft's safety is unaffected.
type window struct {
	term       uint64 // the leader's term; 0 if no entries are being tracked
	from, last uint64 // the entries (from, last] have been sent on this connection
	lastTerm   uint64 // term of entry last
	began      time.Time
	confirmed  bool // the follower has acknowledged some of those entries

	// diverged is set while the follower's log ends with entries that conflict with the leader's.
	// The leader steps back through them one rejection at a time. Appends are empty meanwhile, or
	// every step would send the whole backlog again.
	diverged bool

	inFlight []flight
	bytes    int  // sum over inFlight
	draining bool // the window overflowed, and stays closed until inFlight is empty
}

// flight is an unacknowledged append.
type flight struct {
	last  uint64
	bytes int
}

// admit strips from the append m the entries that were already sent or do not fit. It reports
// whether the leader should stop reading ahead for this follower.
func (w *window) admit(m *raftpb.Message, now time.Time) (pause bool) {
	if w.diverged && m.Term == w.term {
		m.Entries = nil
		return true
	}
	if m.Term != w.term || m.LogIndex < w.from || m.LogIndex > w.last && len(w.inFlight) == 0 {
		*w = window{term: m.Term, from: m.LogIndex, last: m.LogIndex, lastTerm: m.LogTerm, began: now}
	}
	if w.bytes >= windowBytes || m.LogIndex > w.last {
		w.draining = true
	}
	if w.draining {
		m.LogIndex, m.LogTerm, m.Entries = w.last, w.lastTerm, nil
		return true
	}
	if sent := min(w.last-m.LogIndex, uint64(len(m.Entries))); sent > 0 {
		m.LogIndex, m.LogTerm, m.Entries = m.LogIndex+sent, m.Entries[sent-1].Term, m.Entries[sent:]
	}
	if len(m.Entries) == 0 {
		m.Entries = nil // release the stripped entries
		return false
	}
	size := m.SizeUpperLimit()
	w.last, w.lastTerm = m.LogIndex+uint64(len(m.Entries)), m.Entries[len(m.Entries)-1].Term
	w.inFlight, w.bytes = append(w.inFlight, flight{w.last, size}), w.bytes+size
	return false
}

// respond records the follower's response to an append. It reports whether the entries in flight
// were lost or discarded, and so must be sent again.
func (w *window) respond(m *raftpb.Message, now time.Time) (lost bool) {
	if m.Term != w.term {
		return false
	}
	if w.diverged {
		if !m.Reject {
			*w = window{}
		}
		return false
	}
	if m.Reject && m.LogIndex <= m.Hint {
		// Hint is the follower's last index. The follower has an entry at the rejected index, so
		// that entry conflicts with the leader's.
		*w = window{term: w.term, diverged: true}
		return true
	}
	if m.Reject {
		// One missing append makes the follower reject every later one, and those rejections keep
		// arriving after the entries have been resent. Ignore them until the follower has
		// acknowledged a resent entry or staleRejectionsFor has passed.
		lost = w.confirmed || now.Sub(w.began) >= staleRejectionsFor
		if lost {
			*w = window{}
		}
		return lost
	}
	if !w.confirmed && len(w.inFlight) > 0 && w.from < m.LogIndex && m.LogIndex < w.inFlight[0].last {
		// The acknowledged index lies inside the first append in flight. That means that the
		// follower discarded the append because it started before the follower's commit index, and
		// acknowledged that commit index instead. The entries must be sent again.
		*w = window{}
		return true
	}
	for len(w.inFlight) > 0 && w.inFlight[0].last <= m.LogIndex {
		w.inFlight, w.bytes, w.confirmed = w.inFlight[1:], w.bytes-w.inFlight[0].bytes, true
	}
	w.draining = w.draining && len(w.inFlight) > 0
	return false
}
