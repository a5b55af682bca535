package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/clientside/writekey"
)

const (
	// Before it claims an item, a take runs up to scheduleRunsMax schedules. A transaction has up to
	// scheduleBatchMax of them, and ends once their data exceeds scheduleBatchBytes.
	scheduleRunsMax    = 1000
	scheduleBatchMax   = 100
	scheduleBatchBytes = 1 << 20

	// scheduleSinglesMax limits the schedules that a take runs one by one after a rejected batch.
	scheduleSinglesMax = 16

	// scheduleRecheck is the longest a consumer sleeps for a schedule, in case its clock is set.
	scheduleRecheck = time.Minute

	// The pause after a schedule's item was rejected doubles from schedulePauseMin to schedulePauseMax.
	schedulePauseMin = time.Second
	schedulePauseMax = 30 * time.Second
)

// A dueCursor is the cursor of a schedule that may be due.
type dueCursor struct {
	id   cursorID
	name string
	due  time.Time // in the offset that the cursor records
}

// A scheduleRun is one attempt to add the items that are due.
type scheduleRun struct {
	*Queue
	now   time.Time // on a server's clock, so that a worker with a fast clock runs nothing early
	again time.Time
}

// runSchedules adds the items that are due, and returns when to call it again, or zero if the queue
// has no schedule or if advancing a cursor wakes the caller. It fails only if it cannot list the
// cursors.
func (q *Queue) runSchedules(ctx context.Context) (again time.Time, _ error) {
	r := scheduleRun{Queue: q}
	cursors, err := r.list(ctx)
	if err != nil || len(cursors) == 0 {
		return r.again, err
	}
	if r.now, err = q.serverTime(ctx); err != nil {
		r.backOff(ctx, err, cursors...)
		return r.again, nil
	}
	if early := slices.IndexFunc(cursors, func(c dueCursor) bool { return c.due.After(r.now) }); early >= 0 {
		r.yield(cursors[early], min(cursors[early].due.Sub(r.now), scheduleRecheck))
		cursors = cursors[:early]
	}
	for ctx := writekey.Without(ctx); len(cursors) > 0; {
		done, err := r.advance(ctx, cursors[:min(len(cursors), scheduleBatchMax)])
		if err != nil {
			r.advanceSingly(ctx, cursors)
			break
		}
		cursors = cursors[done:]
	}
	return r.again, nil
}

func (r *scheduleRun) callAt(t time.Time) {
	if r.again.IsZero() || t.Before(r.again) {
		r.again = t
	}
}

// instant identifies all cursors that have the given due time.
func (r *scheduleRun) instant(due time.Time) cursorID {
	return cursorID{session: r.c.Session().ID, path: r.cursorPath("", due)}
}

// yield leaves the cursors that are due together with c alone for a while.
func (r *scheduleRun) yield(c dueCursor, pause time.Duration) {
	r.callAt(heldCursors.hold(r.instant(c.due), pause))
}

// backOff holds cursors that cannot advance because of err.
func (r *scheduleRun) backOff(ctx context.Context, err error, cursors ...dueCursor) {
	if ctx.Err() != nil {
		return
	}
	slog.Warn("coxswain: cannot add a scheduled job", "queue", r.path, "schedule", cursors[0].name, "error", err)
	for _, c := range cursors {
		r.callAt(heldCursors.backOff(c.id))
	}
}

// list returns the cursors that are due by the local clock and not held, earliest first.
func (r *scheduleRun) list(ctx context.Context) (cursors []dueCursor, _ error) {
	for node, err := range r.children(ctx, cursorPrefix, local, client.WithStats(), client.WithData()) {
		if err != nil {
			return nil, err
		}
		name, due, ok := parseCursor(node.Name)
		if !ok {
			continue
		}
		if due.After(time.Now()) || len(cursors) == scheduleRunsMax {
			r.callAt(due)
			break
		}
		id := cursorID{r.c.Session().ID, node.Stat.Czxid, nodepath.Join(r.items(), node.Name)}
		if until := heldCursors.until(id); until.After(time.Now()) {
			r.callAt(until)
			continue
		}
		if until := heldCursors.until(r.instant(due)); until.After(time.Now()) {
			r.callAt(until)
			break
		}
		cursors = append(cursors, dueCursor{id, name, withOffset(due, node.Data)})
	}
	return cursors, nil
}

// advanceSingly advances the first cursors in a transaction each, so that one rejected schedule
// does not stop the others.
func (r *scheduleRun) advanceSingly(ctx context.Context, cursors []dueCursor) {
	for i, c := range cursors {
		if i == scheduleSinglesMax {
			r.callAt(c.due)
			return
		}
		if _, err := r.advance(ctx, cursors[i:i+1]); isConflict(err) {
			r.yield(c, schedulePauseMin) // another consumer was first, and also handles the others
			return
		} else if err != nil {
			r.backOff(ctx, err, c)
		}
	}
}

// advance adds the items of the first cursors and advances them, in one transaction, and returns
// their number. Only one consumer can delete a cursor.
func (r *scheduleRun) advance(ctx context.Context, cursors []dueCursor) (done int, _ error) {
	var reads []client.ReadOp
	for _, c := range cursors {
		reads = append(reads, client.GetOf(r.rulePath(c.name)), client.ExistsOf(r.dataPath(c.name)))
	}
	found, _, err := r.c.MultiRead(ctx, reads, local)
	if err != nil {
		return 0, err
	}
	var absent, moves, copies []client.Op
	for size := int64(0); done < len(cursors) && size <= scheduleBatchBytes; done++ {
		c, rule, data := cursors[done], found[2*done], found[2*done+1]
		moves = append(moves, client.DeleteOp(c.id.path))
		if errors.Is(rule.Err, client.ErrNoNode) { // someone has deleted the rule, but not the cursor
			moves = append(moves, client.AbsentOp(r.rulePath(c.name)))
			continue
		}
		item, next, err := r.plan(c, rule, data)
		if err != nil {
			return 0, err
		}
		absent = append(absent, client.AbsentOp(item))
		moves = append(moves, client.CheckOp(r.rulePath(c.name), client.IfMzxid(rule.Stat.Mzxid)), r.cursorOp(c.name, next))
		copies = append(copies, client.CopyTreeOp(r.dataPath(c.name), item))
		size += data.Stat.DataLength
	}
	if done > 1 {
		_, err = r.c.Multi(ctx, slices.Concat(moves, copies)...)
	} else { // an import can have added the item
		_, err = r.c.Txn(ctx, client.If(absent...).Then(moves...).Then(copies...).Else(moves...))
	}
	return done, err
}

// plan returns the path of the item that a cursor adds, and the schedule's next due time.
func (r *scheduleRun) plan(c dueCursor, stored, data client.ReadResult) (item string, next time.Time, _ error) {
	if stored.Err != nil {
		return "", next, stored.Err
	}
	var rule scheduleRule
	if json.Unmarshal(stored.Data, &rule) != nil || errors.Is(data.Err, client.ErrNoNode) {
		return "", next, errors.New("the schedule is damaged; create it again")
	}
	times, err := rule.calendar(c.due)
	if err != nil {
		return "", next, err
	}
	due := c.due
	next = times.Following(due)
	if !rule.RunMissed && !next.IsZero() && !next.After(r.now) {
		due = times.Latest(next, r.now)
		next = times.Next(due)
	}
	if next.IsZero() {
		return "", next, errors.New("the schedule has no further due time; remove it")
	}
	return queueitem.ScheduledPath(r.path, c.name, rule.Priority, due), next, nil
}

// A cursorID identifies a schedule's cursor as one session sees it.
type cursorID struct {
	session client.SessionID
	czxid   client.Zxid
	path    string
}

// heldCursors keeps each take from repeating the writes for a cursor that cannot advance yet. It is
// global because the HTTP gateway creates a Queue for each request.
var heldCursors = cursorHolds{holds: map[cursorID]cursorHold{}}

type cursorHolds struct {
	mu    sync.Mutex
	holds map[cursorID]cursorHold
}

type cursorHold struct {
	until time.Time
	pause time.Duration
}

func (h *cursorHolds) get(id cursorID) cursorHold {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.holds[id]
}

func (h *cursorHolds) until(id cursorID) time.Time { return h.get(id).until }

// hold skips a cursor for pause, and returns when that ends.
func (h *cursorHolds) hold(id cursorID, pause time.Duration) time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.holds, func(_ cursorID, old cursorHold) bool { return time.Since(old.until) > scheduleRecheck })
	h.holds[id] = cursorHold{time.Now().Add(pause), pause}
	return h.holds[id].until
}

// backOff is like hold, with a pause that doubles.
func (h *cursorHolds) backOff(id cursorID) time.Time {
	return h.hold(id, min(max(2*h.get(id).pause, schedulePauseMin), schedulePauseMax))
}
