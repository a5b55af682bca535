package reaper

import (
	"maps"
	"sync"

	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// Budgets are in bytes of commands, which bounds both the entry and the time to apply it.
const (
	commandBytes = 24       // one deletion, without its path
	roundBytes   = 48 << 10 // shared by the lanes: about 1,000 nodes, or 2 ms
	catchUpBytes = 3 << 20  // the most that creations add to a round
	entryBytes   = 4 << 20  // the hard limit, for thousands of lanes with long paths
	busyBytes    = 4 << 10  // a lane that used this much is scanned again on the next tick

	// scanMax bounds the nodes that a round inspects but keeps, of which there can be any number.
	scanMax = 10_000

	// sweepEveryMS is the interval between scans of a quiet lane's containers. A lock that is in
	// use empties its container all the time, and deleting it each time would only add writes.
	sweepEveryMS = 1000
)

// A Reaper selects the nodes to delete. It is safe for concurrent use once Timing is set. Callers
// hold the state lock; the mutex is a leaf.
type Reaper struct {
	Timing Timing

	mu       sync.Mutex
	uses     map[string]use // by path; omitted if native
	restored znode.Zxid     // containers up to this czxid were not seen being created

	contents map[string]contents // of the containers named "items", by path

	// Only on the leader.
	lanes   map[znode.Lane]*lane // those with expired nodes
	spares  spares
	anchors map[string]string // the path of each anchor, by that of its container; see claimAnchor
	marks   marks
	sweptAt session.Mono
	ranAt   session.Mono // of the latest tick or round
}

type lane struct {
	znode.Lane
	cursor  znode.ExpiryCursor
	ready   bool // the next round scans it
	busy    bool // every tick makes it ready
	behind  bool // its last round ran out of budget
	debt    int  // while behind: twice the cost of deleting what was created since that round
	waiting map[znode.Expiry]waiting
	passes  uint64 // completed passes over its expired nodes

	hasQueues bool // its last round found an emptied queue, whose grace ends between sweeps
	forQueues bool // it is ready only for its queues, so other containers wait for the sweep
}

// Tick reports whether a [Reaper.Round] is needed. The leader calls it about every 100 ms. steady
// is false while clients may be unable to renew their TTLs; only the cluster clock counts then.
// freeBytes is how much the state's footprint may still grow.
func (r *Reaper) Tick(st *state.State, now session.Mono, steady bool, freeBytes int64) (needed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if st.Importing() { // every tick would propose the whole backlog in vain
		r.lanes = nil
		return false
	}
	r.notePause(now)
	if steady && st.Level() >= state.LevelPromptReap {
		r.marks.add(st.Zxid(), now)
	} else {
		r.marks = nil
	}
	sweep := now-r.sweptAt >= sweepEveryMS
	if sweep {
		r.sweptAt = now
	}
	evicting := r.spares.evict(st.Tree(), freeBytes)
	lanes := map[znode.Lane]*lane{}
	for id, lastMS := range st.Tree().Lanes() {
		if lastMS >= r.horizon(st, id) {
			continue
		}
		l := r.lanes[id]
		if l == nil {
			l = &lane{Lane: id}
		}
		l.ready = l.ready || l.busy || sweep || id.Kind == znode.TTL
		l.forQueues = !l.ready && (l.hasQueues || evicting[id])
		l.ready = l.ready || l.forQueues
		lanes[id], needed = l, needed || l.ready
	}
	r.lanes = lanes
	return needed
}

// notePause discards the marks if the process was suspended, because clients could not renew their
// TTLs meanwhile. That can also happen between a tick and its round.
func (r *Reaper) notePause(now session.Mono) {
	if now-r.ranAt > session.MaxStepMS {
		r.marks = nil
	}
	r.ranAt = now
}

// StepDown discards what only a leader needs.
func (r *Reaper) StepDown() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lanes, r.marks = nil, nil
	r.spares, r.anchors = spares{}, nil
}

// horizon returns the cluster time up to which a lane's nodes may be due.
func (r *Reaper) horizon(st *state.State, l znode.Lane) int64 {
	if l.Kind == znode.TTL && len(r.marks) > 0 {
		return int64(st.Sessions().Clock()) + state.TimedReapAheadMS
	}
	return int64(st.Sessions().Clock())
}

func (r *Reaper) created(n *znode.Node) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if l := r.lanes[n.Lane()]; l != nil && l.behind {
		l.debt = min(l.debt+2*(commandBytes+len(n.Path())), catchUpBytes)
	}
}

// Round adds deletions to b, and reports whether another round should follow immediately.
func (r *Reaper) Round(st *state.State, now session.Mono, b *state.Batch) (behind bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notePause(now)
	var ready []*lane
	var debt int64
	for _, l := range r.lanes {
		if l.ready {
			ready, debt = append(ready, l), debt+int64(l.debt)
		}
	}
	round := round{Reaper: r, st: st, now: now, batch: b, deleted: map[*znode.Node]int64{}, waitingTTLs: map[*znode.Node]bool{}}
	limit := b.Bytes() + entryBytes
	for _, l := range ready {
		catchUp := int(int64(l.debt) * catchUpBytes / max(debt, catchUpBytes))
		round.end = min(b.Bytes()+1+roundBytes/len(ready)+catchUp, limit)
		round.scan(l, 1+scanMax/len(ready)+catchUp/commandBytes)
		behind = behind || l.behind
	}
	return behind
}

type round struct {
	*Reaper
	st      *state.State
	now     session.Mono
	batch   *state.Batch
	end     int                   // the size of batch at which the current lane's budget is spent
	deleted map[*znode.Node]int64 // children deleted so far, by parent

	waitingTTLs map[*znode.Node]bool // the results of waitsForQueues
}

// scan continues the pass over a lane until its budget is spent or it has kept keepMax nodes.
func (r *round) scan(l *lane, keepMax int) {
	start, from := r.batch.Bytes(), l.cursor
	l.cursor, l.behind, l.hasQueues, l.debt = znode.ExpiryCursor{}, false, false, 0
	for at, n := range r.st.Tree().ScanExpired(l.Lane, r.horizon(r.st, l.Lane), from) {
		l.behind = r.batch.Bytes() >= r.end
		if l.behind || keepMax == 0 {
			// TTL nodes fall due at the start of the lane, unless leases wait there after an election.
			if l.behind || l.Kind == znode.Container || r.st.Reprieved(n) {
				l.cursor = at
			}
			break
		}
		if !r.reap(l, n) {
			keepMax--
		}
	}
	passed := l.cursor == znode.ExpiryCursor{}
	if passed {
		maps.DeleteFunc(l.waiting, func(_ znode.Expiry, w waiting) bool { return w.pass != l.passes })
		l.passes++
	}
	l.ready, l.busy = l.behind, !passed || r.batch.Bytes()-start >= busyBytes
}

// reap deletes n if it is due, followed by the ancestors that this leaves empty and expired.
func (r *round) reap(l *lane, n *znode.Node) bool {
	clock := int64(r.st.Sessions().Clock())
	switch {
	case l.Kind == znode.Container && !r.isDue(l, n), r.st.Reprieved(n):
		return false
	case n.ExpiredIfChildless(clock):
		r.batch.Reap(n.Expiry())
	case r.marks.elapsed(n.Stat(), r.now):
		r.batch.ReapTimed(n.Expiry())
	default:
		return false
	}
	for compact := r.st.Level() >= state.LevelPromptReap; compact || r.batch.Bytes() < r.end; {
		n = r.st.Tree().Get(nodepath.Parent(n.Path()))
		if !n.ExpiredIfChildless(clock) || n.Kind() == znode.Container && (!r.isNative(n) || r.isQueue(n)) {
			break
		}
		r.deleted[n]++
		if r.deleted[n] < n.Stat().NumChildren {
			break
		}
		e := n.Expiry()
		if compact {
			e.Path = ""
		}
		r.batch.Reap(e)
	}
	return true
}
