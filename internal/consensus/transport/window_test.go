package transport

import (
	"math/rand/v2"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

// catchUp models Dragonboat's leader and one follower, connected by ordered queues via a window.
type catchUp struct {
	t   *testing.T
	log []raftpb.Entry // log[i].Index == i
	now time.Time
	w   window

	match, next        uint64
	streaming, waiting bool

	appends, responses []raftpb.Message
	stored             uint64 // the follower's last index that matches the leader's log
	conflicting        uint64 // the follower's entries after stored, from another leader
	sent               int    // entries that passed the window
}

const modelEntryBytes, modelChunk = 300 << 10, 3

func (c *catchUp) replicate() {
	if c.waiting {
		return
	}
	entries := c.log[c.next:min(c.next+modelChunk, uint64(len(c.log)))]
	m := raftpb.Message{Type: raftpb.Replicate, Term: 99, LogIndex: c.next - 1, LogTerm: c.log[c.next-1].Term, Entries: entries}
	if c.streaming {
		c.next += uint64(len(entries))
	} else {
		c.waiting = len(entries) > 0
	}
	if c.w.admit(&m, c.now) && c.streaming {
		c.streaming, c.next = false, c.match+1
	}
	if m.LogTerm != c.log[m.LogIndex].Term || len(m.Entries) > 0 && m.Entries[0].Index != m.LogIndex+1 {
		c.t.Fatalf("append after index %d, term %d does not match the leader's log", m.LogIndex, m.LogTerm)
	}
	c.appends, c.sent = append(c.appends, m), c.sent+len(m.Entries)
}

func (c *catchUp) deliverAppend(m raftpb.Message) {
	r := raftpb.Message{Term: m.Term, LogIndex: m.LogIndex, Reject: m.LogIndex > c.stored, Hint: c.stored + c.conflicting}
	if !r.Reject {
		r.LogIndex += uint64(len(m.Entries))
		if r.LogIndex > c.stored {
			c.stored, c.conflicting = r.LogIndex, 0
		}
	}
	c.responses = append(c.responses, r)
}

func (c *catchUp) deliverResponse(r raftpb.Message) {
	c.w.respond(&r, c.now)
	switch {
	case !r.Reject && r.LogIndex > c.match:
		if c.match = r.LogIndex; !c.streaming || c.next <= c.match {
			c.next = c.match + 1
		}
	case r.Reject && c.streaming && r.LogIndex > c.match:
		c.next = c.match + 1
	case r.Reject && !c.streaming && r.LogIndex == c.next-1:
		c.next = min(r.LogIndex, r.Hint+1)
	default:
		return
	}
	c.streaming, c.waiting = !r.Reject, false
	c.replicate()
}

// Under any schedule, every append is valid and the follower catches up. Without loss, no entry is
// sent twice and the unacknowledged data stays within the window. Conflicting entries at the
// follower cost one more append, however many there are.
func TestWindowModel(t *testing.T) {
	const last = 200
	log, cmd := make([]raftpb.Entry, last+1), make([]byte, modelEntryBytes)
	for i := range log {
		log[i] = raftpb.Entry{Index: uint64(i), Term: uint64(i / 7), Cmd: cmd}
	}
	for seed := range uint64(400) {
		rng := rand.New(rand.NewPCG(seed, 0))
		had, loss, heartbeats := rng.Uint64N(last), float64(seed%2)/20, 1+rng.IntN(4)
		c := &catchUp{t: t, log: log, next: last + 1, stored: had}
		wasted := 0
		if seed%4 >= 2 {
			c.conflicting, wasted = 1+rng.Uint64N(30), modelChunk
		}
		for step := 0; c.match < last; step++ {
			if step == 1_000_000 {
				t.Fatalf("seed %d: stuck at index %d", seed, c.match)
			}
			c.now = c.now.Add(time.Millisecond)
			switch event, lost := rng.IntN(16), rng.Float64() < loss; {
			case event < heartbeats:
				c.waiting = false
				c.replicate()
			case event < 10 && len(c.appends) > 0 && (len(c.appends[0].Entries) == 0 || event == 9):
				m := c.appends[0]
				if c.appends = c.appends[1:]; !lost {
					c.deliverAppend(m)
				}
			case event >= 10 && len(c.responses) > 0:
				r := c.responses[0]
				if c.responses = c.responses[1:]; !lost {
					c.deliverResponse(r)
				}
			}
			if open := c.sent - wasted - int(max(c.match, had)-had); loss == 0 && (open-modelChunk)*modelEntryBytes > windowBytes {
				t.Fatalf("seed %d: %d entries are unacknowledged", seed, open)
			}
		}
		if loss == 0 && c.sent > int(last-had)+wasted {
			t.Fatalf("seed %d: sent %d entries to a follower that lacked %d", seed, c.sent, last-had)
		}
	}
}

// A follower that has committed an offer discards an append that starts before its commit index.
func TestWindowResendsDiscardedAppend(t *testing.T) {
	var w window
	now, entries := time.Now(), []raftpb.Entry{{Index: 6, Term: 2}, {Index: 7, Term: 2}, {Index: 8, Term: 2}}
	w.admit(&raftpb.Message{Term: 2, LogIndex: 5, LogTerm: 2, Entries: entries}, now)
	w.respond(&raftpb.Message{Term: 2, LogIndex: 6}, now)
	rest := raftpb.Message{Term: 2, LogIndex: 6, LogTerm: 2, Entries: entries[1:]}
	if w.admit(&rest, now); len(rest.Entries) != 2 {
		t.Errorf("%d of the 2 discarded entries are sent again", len(rest.Entries))
	}
}

func TestLaneWithoutConnectionThrottlesAppends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d dataLane
		for range 2 {
			if d.congested() || !d.congested() {
				t.Error("want exactly one append per probe interval")
			}
			time.Sleep(probeEvery)
		}
		d.setConn(new(net.TCPConn), nil)
		for range 2 {
			if d.congested() {
				t.Error("a connected lane is congested")
			}
		}
	})
}
