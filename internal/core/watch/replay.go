package watch

import (
	"cmp"
	"errors"
	"slices"

	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// ErrDuplicateID is returned when a watcher already has a persistent watch with that id.
var ErrDuplicateID = errors.New("a watch with this id is set on this connection: remove it first or choose another id")

// Replay delivers missed events to persistent watches before they become live. All watches share
// one scan of the ring; each is added to the index when the scan reaches its Since.
type Replay[W comparable] struct {
	// Floor, if set before the first step, returns the lowest zxid from which a watch on path may
	// resume. A watch that resumes from an earlier zxid gets a Gap, even if the ring has its
	// events.
	Floor func(path string) znode.Zxid

	watches []*persistentWatch[W] // ordered by Since
	left    int                   // watches that have not been removed

	started bool     // the fields below are set
	index   index[W] // index of watches[:joined]
	joined  int
	broken  uint64     // Ring.broken when the scan began
	next    uint64     // ring position of the next change to scan
	done    znode.Zxid // all events up to this zxid were delivered

	zxid       znode.Zxid    // zxid of the current change, or at which the gaps end
	change     znode.Change  // the current change
	number     uint64        // Notification.Change for the current change or the gaps
	whole      bool          // the change is the last in its transaction
	deliveries []delivery[W] // events of the current change, or gaps
	delivered  int           // how many deliveries are done
}

// Begin adds persistent watches for w; [Table.Step] catches them up and makes them live. They count
// against the limits immediately. On error no watch is added. The error is [ErrTooMany], a [*Full],
// a [*GroupFull], or [ErrDuplicateID] if an ID occurs twice in specs or is in use, except by an
// identical live watch. specs is not retained.
func (t *Table[W]) Begin(w W, specs []wire.WatchSpec) (*Replay[W], error) {
	return t.adderFor(w).Begin(w, specs)
}

// Begin is like [Table.Begin].
func (a Adder[W]) Begin(w W, specs []wire.WatchSpec) (*Replay[W], error) {
	t, bytes := a.table, 0
	for i := range specs {
		bytes += len(specs[i].Path)
	}
	r := &Replay[W]{watches: make([]*persistentWatch[W], 0, len(specs)), left: len(specs)}
	if len(specs) == 0 {
		return r, nil
	}
	mine := t.ownedBy(w)
	err := a.check(&mine.Account, len(specs), bytes, mine.memory()+bytes+len(specs)*persistentBytes)
	for i := 0; i < len(specs) && err == nil; i++ {
		if old := mine.ids[specs[i].ID]; old != nil && old.replay == nil && old.spec.Same(&specs[i]) {
			bytes -= len(specs[i].Path) // the request was resent, and this watch is already set
			continue
		} else if old != nil {
			err = ErrDuplicateID
			break
		}
		s := &persistentWatch[W]{w: w, spec: specs[i], replay: r}
		mine.ids[s.spec.ID] = s
		r.watches = append(r.watches, s)
	}
	if err != nil {
		for _, s := range r.watches {
			delete(mine.ids, s.spec.ID)
		}
		bytes, r.watches = 0, nil
	}
	r.left = len(r.watches)
	t.tally(&mine.Account, len(r.watches), bytes)
	if len(mine.keys) == 0 && len(mine.ids) == 0 {
		delete(t.owned, w)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// Step delivers the events that r's watches have missed, in their original order. It stops after
// about room bytes of events or [StepChangesMax] changes. It returns true once the watches are
// caught up and live; r must not be used afterwards. A watch that needs evicted changes gets one
// Gap, up to now.
//
// The caller holds the lock for the ring and the state, whose zxid is now, and calls Step again
// when it has capacity. All calls must pass the same ring. A FromNow watch starts at the first
// call. Watches removed in the meantime get no further events.
func (t *Table[W]) Step(r *Replay[W], ring *Ring, now znode.Zxid, room int, deliver func(W, Notification)) (done bool) {
	if r.left > 0 && (!r.started || r.next < ring.first) {
		t.restart(r, ring, now)
	}
	for looked := 0; r.left > 0; looked++ {
		room = r.deliver(room, deliver)
		if r.delivered < len(r.deliveries) {
			return false
		}
		// If the history has had a break since the scan began, restart the scan. Do so only between
		// transactions, or watches that the break does not affect would get events twice.
		if r.broken != ring.broken && (r.whole || r.change.Path == "") {
			t.restart(r, ring, now)
			continue
		}
		if r.next == ring.end {
			break
		}
		if looked >= StepChangesMax {
			return false
		}
		t.change++
		r.number = t.change
		r.look(ring)
	}
	for _, s := range r.watches {
		if !s.removed {
			s.replay = nil
			t.index.add(s)
			t.Backlog.join(s.list(t.index.paths[s.spec.Path]), s)
		}
	}
	*r = Replay[W]{started: true}
	return true
}

// restart positions r at the first change that its watches need, and queues a Gap for each watch
// whose changes are no longer available. It runs at the first step, after a break in history, and
// if the ring has evicted the next change.
func (t *Table[W]) restart(r *Replay[W], ring *Ring, now znode.Zxid) {
	t.change++
	r.number, r.broken = t.change, ring.broken
	for _, d := range r.deliveries[r.delivered:] {
		// This Gap was not delivered. Move the watch back to where the gap starts, so that it is
		// reported again.
		if d.event == wire.EventGap {
			d.watch.spec.Since = d.from
		}
	}
	r.deliveries, r.delivered = r.deliveries[:0], 0
	r.watches = slices.DeleteFunc(r.watches, func(s *persistentWatch[W]) bool { return s.removed })
	for _, s := range r.watches {
		if s.spec.FromNow {
			s.spec.FromNow, s.spec.Since = false, now
		}
		from := max(s.spec.Since, r.done)
		s.spec.Since = from
		if from < ring.floorAt(s.spec.Path) || r.Floor != nil && from < r.Floor(s.spec.Path) {
			s.spec.Since = now
			r.deliveries = append(r.deliveries, delivery[W]{watch: s, event: wire.EventGap, from: from})
		}
	}
	r.zxid, r.change = now, znode.Change{}
	slices.SortStableFunc(r.watches, func(a, b *persistentWatch[W]) int { return cmp.Compare(a.spec.Since, b.spec.Since) })
	r.started, r.index, r.joined, r.done, r.whole = true, newIndex[W](), 0, 0, false
	r.next = ring.end
	if len(r.watches) > 0 {
		r.next = ring.after(r.watches[0].spec.Since)
	}
}

// look reads the next change from the ring, and collects its events in r.deliveries. All earlier
// events must have been delivered.
func (r *Replay[W]) look(ring *Ring) {
	e := ring.at(r.next)
	r.zxid, r.change = e.zxid, e.change()
	r.next++
	r.whole = r.next == ring.end || ring.at(r.next).zxid != r.zxid
	for r.joined < len(r.watches) && r.watches[r.joined].spec.Since < r.zxid {
		r.index.add(r.watches[r.joined])
		r.joined++
	}
	r.deliveries, r.delivered = r.deliveries[:0], 0
	if e.aclOnly() {
		return
	}
	own, above := r.index.around(&r.change)
	r.index.match(&r.change, own, above, func(a *audience[W], event wire.EventType) {
		r.deliveries = appendDeliveries(r.deliveries, *a, event)
	})
}

// deliver delivers the current change's events until room bytes are used, and returns the
// remainder. Undelivered events stay in r for the next step, even if the ring evicts the change.
func (r *Replay[W]) deliver(room int, deliver func(W, Notification)) int {
	for ; r.delivered < len(r.deliveries) && room > 0; r.delivered++ {
		d := &r.deliveries[r.delivered]
		if d.watch.removed {
			continue
		}
		event := d.notification(r.zxid, &r.change, r.number)
		deliver(d.watch.w, event)
		room -= event.Bytes()
	}
	if r.delivered == len(r.deliveries) && r.whole {
		r.done = r.zxid
	}
	return room
}
