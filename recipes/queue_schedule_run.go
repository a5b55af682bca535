package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/calendar"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/clientside/writekey"
)

const (
	// scheduleRunsMax limits the schedules that one take runs before it claims an item.
	scheduleRunsMax = 16

	// scheduleRecheck is the longest a consumer sleeps for a schedule, in case its clock is set.
	scheduleRecheck = time.Minute

	// The pause after a schedule's item was rejected doubles from schedulePauseMin to schedulePauseMax.
	schedulePauseMin = time.Second
	schedulePauseMax = 30 * time.Second
)

// runSchedules adds the items that are due, and returns when to call it again, or zero if the queue
// has no schedule. It fails only if it cannot list the cursors. A server's clock decides what is due,
// so that a worker with a fast clock cannot run a schedule early.
func (q *Queue) runSchedules(ctx context.Context) (again time.Time, _ error) {
	callAt := func(t time.Time) {
		if again.IsZero() || t.Before(again) {
			again = t
		}
	}
	var serverNow time.Time
	runs := 0
	for cursor, err := range q.children(ctx, cursorPrefix, local, client.WithStats()) {
		if err != nil {
			return again, err
		}
		name, due, ok := parseCursor(cursor.Name)
		if !ok {
			continue
		}
		if due.After(time.Now()) || runs == scheduleRunsMax {
			callAt(due)
			break
		}
		id := cursorID{q.c.Session().ID, cursor.Stat.Czxid, nodepath.Join(q.items(), cursor.Name)}
		if until := heldCursors.until(id); until.After(time.Now()) {
			callAt(until)
			continue
		}
		runs++
		if serverNow.IsZero() {
			serverNow, err = q.serverTime(ctx)
		}
		if err == nil && due.After(serverNow) {
			callAt(heldCursors.hold(id, min(due.Sub(serverNow), scheduleRecheck)))
			continue
		}
		if err == nil {
			err = q.runSchedule(writekey.Without(ctx), name, due, serverNow)
		}
		switch {
		case err == nil: // creating the next cursor wakes the first consumer
		case isConflict(err): // another consumer was first, and also handles the other cursors
			callAt(time.Now().Add(schedulePauseMin))
			return again, nil
		case ctx.Err() != nil:
			return again, nil
		default:
			slog.Warn("coxswain: cannot add a scheduled job", "queue", q.path, "schedule", name, "error", err)
			callAt(heldCursors.backOff(id))
		}
	}
	return again, nil
}

// runSchedule adds the item for a due cursor and advances the cursor, in one transaction. Only one
// consumer can delete the cursor.
func (q *Queue) runSchedule(ctx context.Context, name string, cursor, now time.Time) error {
	path := q.rulePath(name)
	found, _, err := q.c.MultiRead(ctx, []client.ReadOp{client.GetOf(path), client.ExistsOf(nodepath.Join(path, ruleDataName))}, local)
	if err != nil {
		return err
	}
	stored := found[0]
	if errors.Is(stored.Err, client.ErrNoNode) { // someone has deleted the rule, but not the cursor
		_, err = q.c.Multi(ctx, client.AbsentOp(path), client.DeleteOp(q.cursorPath(name, cursor)))
		return err
	} else if stored.Err != nil {
		return stored.Err
	}
	var rule scheduleRule
	if json.Unmarshal(stored.Data, &rule) != nil || errors.Is(found[1].Err, client.ErrNoNode) {
		return errors.New("the schedule is damaged; create it again")
	}
	times, err := calendar.Parse(rule.Cron, rule.Zone)
	if err != nil {
		return err
	}
	due := cursor
	if !rule.RunMissed {
		due = times.Latest(cursor, now)
	}
	next := times.Next(due)
	if next.IsZero() {
		return errors.New("the schedule has no further due time; remove it")
	}
	item := queueitem.ScheduledPath(q.path, name, rule.Priority, due)
	advance := []client.Op{
		client.CheckOp(path, client.IfMzxid(stored.Stat.Mzxid)),
		client.DeleteOp(q.cursorPath(name, cursor)), q.cursorOp(name, next),
	}
	_, err = q.c.Txn(ctx, client.If(client.AbsentOp(item)).
		Then(advance...).Then(client.CopyTreeOp(nodepath.Join(path, ruleDataName), item)).Else(advance...))
	return err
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
