package recipes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/calendar"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/clientside/writekey"
)

// scheduleOverdue is how late a schedule must be to count as overdue.
const scheduleOverdue = time.Minute

// A schedule has three nodes. They are below the items node, so that whoever may retry an item may
// also run a schedule.
//
//	/jobs/items/~schedule.NAME.def       the rule
//	/jobs/items/~schedule.NAME.def/data  the data and ACL of its items
//	/jobs/items/~next.SECONDS.NAME.at    the cursor: its next due time
//
// Outside UTC, a cursor's data is the offset in seconds with which its time was computed, because
// hosts can have different zone data.
const (
	rulePrefix   = queueitem.OwnPrefix + "schedule."
	ruleSuffix   = ".def"
	ruleDataName = "data"
	cursorPrefix = queueitem.OwnPrefix + "next."
	cursorSuffix = ".at"
)

type scheduleRule struct {
	Cron      string `json:"cron"`
	Zone      string `json:"zone"`
	Priority  int    `json:"priority"`
	RunMissed bool   `json:"run_missed,omitempty"`
	Written   string `json:"written,omitempty"` // the caller's expression, if Cron differs from it
}

// calendar returns the rule's due times. A host whose data lacks the zone keeps the cursor's offset.
func (r scheduleRule) calendar(cursor time.Time) (calendar.Calendar, error) {
	zone, err := calendar.Zone(r.Zone)
	if err != nil {
		if cursor.Location() == time.UTC {
			return calendar.Calendar{}, err
		}
		slog.Warn("coxswain: a schedule keeps its last UTC offset; update this host's time zone data", "zone", r.Zone)
		zone = cursor.Location()
	}
	return calendar.Parse(r.Cron, zone)
}

// A ScheduleOption configures [Queue.Schedule]. It is [Priority] or [RunMissed].
type ScheduleOption interface{ forSchedule(*putOptions) }

func (o PutOption) forSchedule(options *putOptions) { o(options) }

type runMissed struct{}

func (runMissed) forSchedule(options *putOptions) { options.runMissed = true }

// RunMissed makes a schedule add an item for each due time that passed while no consumer was taking
// items. By default it adds one, for the latest of those times.
func RunMissed() ScheduleOption { return runMissed{} }

func (q *Queue) rulePath(name string) string {
	return nodepath.Join(q.items(), rulePrefix+name+ruleSuffix)
}

func (q *Queue) dataPath(name string) string { return nodepath.Join(q.rulePath(name), ruleDataName) }

func (q *Queue) cursorPath(name string, due time.Time) string {
	return nodepath.Join(q.items(), fmt.Sprintf("%s%0*d.%s%s", cursorPrefix, queueitem.DueDigits, due.Unix(), name, cursorSuffix))
}

// cursorOp creates a cursor. It has no ACL, because the consumer that creates it may be another user
// than the one that reads it. An import can add a second cursor, and IfAbsent merges the two when the
// earlier one catches up.
func (q *Queue) cursorOp(name string, due time.Time) client.Op {
	var data []byte
	if _, offset := due.Zone(); due.Location() != time.UTC {
		data = strconv.AppendInt(nil, int64(offset), 10)
	}
	return client.CreateOp(q.cursorPath(name, due), data, client.IfAbsent(), client.WithACL(access.List{}))
}

// withOffset returns due in the offset that its cursor's data records, or else in UTC.
func withOffset(due time.Time, data []byte) time.Time {
	offset, err := strconv.Atoi(string(data))
	if err != nil {
		return due.UTC()
	}
	return due.In(time.FixedZone("", offset))
}

// parseCursor is the inverse of [Queue.cursorPath] for a node's name.
func parseCursor(node string) (name string, due time.Time, ok bool) {
	rest, hasPrefix := strings.CutPrefix(node, cursorPrefix)
	rest, hasSuffix := strings.CutSuffix(rest, cursorSuffix)
	digits, name, _ := strings.Cut(rest, ".")
	seconds, err := strconv.ParseUint(digits, 10, 63)
	return name, time.Unix(int64(seconds), 0), hasPrefix && hasSuffix && name != "" && len(digits) == queueitem.DueDigits && err == nil
}

// Schedule adds an item with the given data for each due time of a cron expression. The expression
// has five fields, or six with seconds first, or is a descriptor such as @daily. zone is an IANA
// name such as Europe/Berlin, or empty for UTC. A time of day runs once even if the clocks repeat or
// skip it, or if hosts have different zone data.
//
// Consumers add the items when they take or wait, so a queue without consumers does not grow. Each
// due time gets at most one item, whose ID derives from name and that time; see [Delivery.Due].
//
// Schedule replaces the schedule of the same name, but keeps a run that is already due, so every
// replica of a service can call it when it starts. It fails with [client.ErrBadArguments] if an
// argument is invalid, and otherwise like [Queue.Put].
func (q *Queue) Schedule(ctx context.Context, name, cron, zone string, data []byte, options ...ScheduleOption) error {
	o := putOptions{priority: queueitem.PriorityDefault}
	for _, option := range options {
		option.forSchedule(&o)
	}
	times, stored, err := calendar.New(cron, zone)
	switch {
	case err != nil:
	case o.keyed:
		err = errors.New("a schedule cannot have a key")
	case times.Next(time.Now()).IsZero():
		err = fmt.Errorf("the cron expression %q is never due", cron)
	default:
		err = cmp.Or(o.validate(), validateScheduleName(name))
	}
	if err != nil {
		return &Error{Op: "schedule", Path: q.path, Err: client.ErrBadArguments, Detail: err.Error()}
	}
	rule := scheduleRule{Cron: stored, Zone: cmp.Or(zone, "UTC"), Priority: o.priority, RunMissed: o.runMissed}
	if stored != cron {
		rule.Written = cron
	}
	encoded, _ := json.Marshal(rule) // the type is always encodable
	return failed("schedule", q.path, q.replaceSchedule(ctx, name, func(old scheduleRule, due time.Time) (_ []client.Op, err error) {
		if due.IsZero() || old.Cron != rule.Cron || old.Zone != rule.Zone {
			var now time.Time
			now, err = q.serverTime(ctx)
			if due.IsZero() || due.After(now) {
				due = times.Next(now)
			} else if old.Zone != rule.Zone {
				due = due.UTC() // its offset is not one of the new zone
			}
		}
		return []client.Op{
			client.CreateOp(q.rulePath(name), encoded, client.ContainerParents()),
			client.CreateOp(q.dataPath(name), data),
			q.cursorOp(name, due),
		}, err
	}))
}

// Unschedule removes a schedule, if it exists. The items that it has added stay.
func (q *Queue) Unschedule(ctx context.Context, name string) error {
	if err := validateScheduleName(name); err != nil {
		return &Error{Op: "unschedule", Path: q.path, Err: client.ErrBadArguments, Detail: err.Error()}
	}
	return failed("unschedule", q.path, q.replaceSchedule(ctx, name, func(scheduleRule, time.Time) ([]client.Op, error) { return nil, nil }))
}

func validateScheduleName(name string) error {
	if name == "" || strings.Contains(name, "/") {
		return fmt.Errorf("invalid schedule name %q; it must not be empty or contain a slash", name)
	}
	return nil
}

// replaceSchedule deletes a schedule's nodes and applies the operations that build returns for its
// rule and next due time, which are zero if it does not exist.
func (q *Queue) replaceSchedule(ctx context.Context, name string, build func(scheduleRule, time.Time) ([]client.Op, error)) error {
	for retry := newBackoff(); ; {
		ops := []client.Op{client.AbsentOp(q.rulePath(name))}
		var rule scheduleRule
		var cursors []time.Time
		stored, err := q.c.Get(ctx, q.rulePath(name), linearizable)
		if err == nil {
			ops[0] = client.DeleteTreeOp(q.rulePath(name), client.IfCzxid(stored.Stat.Czxid))
			_ = json.Unmarshal(stored.Data, &rule) // a damaged schedule can be replaced
			cursors, err = q.cursorsOf(ctx, name, rule)
		}
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return err
		}
		var next time.Time
		for _, next = range cursors {
			ops = append(ops, client.DeleteOp(q.cursorPath(name, next)))
		}
		creates, err := build(rule, next)
		if err != nil {
			return err
		}
		if _, err = q.write(ctx, append(ops, creates...)...); !isConflict(err) {
			return err
		}
		if _, err := retry.wait(ctx); err != nil {
			return err
		}
	}
}

// cursorsOf returns the times of a schedule's cursors. It lists the cursors of all schedules only if
// this one's is not where its rule predicts.
func (q *Queue) cursorsOf(ctx context.Context, name string, rule scheduleRule) (cursors []time.Time, _ error) {
	if times, err := rule.calendar(time.Time{}); err == nil {
		due := times.Next(time.Now())
		if cursor, err := q.c.Get(ctx, q.cursorPath(name, due), local); err == nil {
			return []time.Time{withOffset(due, cursor.Data)}, nil
		}
	}
	for cursor, err := range q.children(ctx, cursorPrefix, local, client.WithData()) {
		if err != nil {
			return nil, err
		}
		if other, due, ok := parseCursor(cursor.Name); ok && other == name {
			cursors = append(cursors, withOffset(due, cursor.Data))
		}
	}
	return cursors, nil
}

// serverTime reads the wall clock of a server, with a write that leaves nothing.
func (q *Queue) serverTime(ctx context.Context) (time.Time, error) {
	results, err := q.c.Multi(writekey.Without(ctx), q.touchOps()...)
	if err != nil {
		return time.Time{}, err
	}
	return time.UnixMilli(results[0].Stat.CtimeMS), nil
}

// A ScheduleInfo describes a schedule; see [Queue.Schedule].
type ScheduleInfo struct {
	Name, Cron, Zone string
	Priority         int
	RunMissed        bool
	Next             time.Time // the first due time that has not been handled
}

// Overdue reports whether the next run was due more than a minute ago. That means that no consumer
// is taking items, or that the cluster rejects the item.
func (s ScheduleInfo) Overdue() bool { return time.Since(s.Next) > scheduleOverdue }

// Schedules returns the queue's schedules, sorted by name. It fails like [client.Client.Children],
// and with [client.ErrNoAuth] if a schedule is unreadable.
func (q *Queue) Schedules(ctx context.Context) (schedules []ScheduleInfo, _ error) {
	for node, err := range q.children(ctx, rulePrefix, client.WithStats(), client.WithData()) {
		if err == nil && isUnreadable(node) {
			err = unreadableError(q.items())
		}
		if err != nil {
			return nil, failed("schedules", q.path, err)
		}
		var rule scheduleRule
		_ = json.Unmarshal(node.Data, &rule) // a damaged schedule is listed too, and becomes overdue
		name := strings.TrimSuffix(strings.TrimPrefix(node.Name, rulePrefix), ruleSuffix)
		schedules = append(schedules, ScheduleInfo{name, cmp.Or(rule.Written, rule.Cron), rule.Zone, rule.Priority, rule.RunMissed, time.UnixMilli(node.Stat.CtimeMS)})
	}
	if len(schedules) == 0 {
		return nil, nil
	}
	next := map[string]time.Time{}
	for cursor, err := range q.children(ctx, cursorPrefix) {
		if err != nil {
			return nil, failed("schedules", q.path, err)
		}
		if name, due, ok := parseCursor(cursor.Name); ok {
			next[name] = due
		}
	}
	for i, s := range schedules {
		schedules[i].Next = cmp.Or(next[s.Name], s.Next)
	}
	slices.SortFunc(schedules, func(a, b ScheduleInfo) int { return cmp.Compare(a.Name, b.Name) })
	return schedules, nil
}

// Due returns the time for which a schedule added the item, or zero for any other item.
func (d *Delivery) Due() time.Time { return queueitem.Due(d.item.path) }
