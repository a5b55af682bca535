package gateway

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

const schedulePath = queuePath + "/schedules/{schedule}"

var (
	cronParam      = param{"cron", "five fields, six with seconds first, or a descriptor such as @daily", openapi.String}
	zoneParam      = param{"zone", "time zone, such as Europe/Berlin; the default is UTC", openapi.String}
	runMissedParam = param{"run_missed", "add an item for each missed due time, not only for the latest", openapi.Boolean}
)

var queueControlRoutes = []route{
	{
		method: "PUT", path: queuePath + "/pause", summary: "stop delivering a queue's items",
		id: "pauseQueue", answer: putPause, guards: writeGuards, returns: []response{noContent},
	},
	{
		method: "DELETE", path: queuePath + "/pause", summary: "resume a paused queue",
		id: "resumeQueue", answer: deletePause, guards: writeGuards, returns: []response{noContent},
	},
	{
		method: "GET", path: queuePath + "/schedules", summary: "list a queue's schedules with their next runs",
		id: "listSchedules", answer: getSchedules, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, schedulesJSON{}}},
	},
	{
		method: "PUT", path: schedulePath, summary: "create or replace a schedule, which adds an item at each due time",
		body: "the items' data", params: []param{cronParam, zoneParam, priorityParam, runMissedParam},
		id: "putSchedule", answer: putSchedule, guards: writeGuards, returns: []response{noContent},
	},
	{
		method: "DELETE", path: schedulePath, summary: "remove a schedule, if it exists",
		id: "deleteSchedule", answer: deleteSchedule, guards: writeGuards, returns: []response{noContent},
	},
}

type schedulesJSON struct {
	Schedules []scheduleJSON `json:"schedules"` // the queue's schedules
}

type scheduleJSON struct {
	Name      string `json:"name"`       // the schedule's name
	Cron      string `json:"cron"`       // its cron expression
	Zone      string `json:"zone"`       // its time zone
	Priority  int    `json:"priority"`   // the priority of its items
	RunMissed bool   `json:"run_missed"` // true if every missed time gets an item, not only the latest
	NextMS    int64  `json:"next_ms"`    // the time of the next run
	Overdue   bool   `json:"overdue"`    // true if that run is overdue
}

// changeQueue calls change with the queue named in the URL, under the request's guard headers.
func (r *request) changeQueue(change func(*recipes.Queue) error) error {
	path, err := r.queue()
	if err != nil {
		return err
	}
	_, err = r.once(func(commit recipes.CommitFunc) error { return change(recipes.NewQueue(r.client, path).Through(commit)) })
	if errors.Is(err, recipes.ErrHeld) {
		return problem.Of(wire.CodeNodeExists, "a consumer has claimed the item; wait for it, or end its session first")
	} else if err != nil {
		return err
	}
	return r.replyEmpty(http.StatusNoContent)
}

func putPause(r *request) error {
	return r.changeQueue(func(q *recipes.Queue) error { return q.Pause(r.ctx) })
}

func deletePause(r *request) error {
	return r.changeQueue(func(q *recipes.Queue) error { return q.Resume(r.ctx) })
}

func putSchedule(r *request) error {
	priority, priorityErr := r.priorityParam()
	runMissed, err := r.flag(runMissedParam.name)
	if err := cmp.Or(priorityErr, err); err != nil {
		return err
	}
	var options []recipes.ScheduleOption
	if priority != nil {
		options = append(options, recipes.Priority(int(*priority)))
	}
	if runMissed {
		options = append(options, recipes.RunMissed())
	}
	return r.changeQueue(func(q *recipes.Queue) error {
		return q.Schedule(r.ctx, r.PathValue("schedule"), r.query.Get(cronParam.name), r.query.Get(zoneParam.name), r.body.data, options...)
	})
}

func deleteSchedule(r *request) error {
	return r.changeQueue(func(q *recipes.Queue) error { return q.Unschedule(r.ctx, r.PathValue("schedule")) })
}

func getSchedules(r *request) error {
	path, err := r.queue()
	if err != nil {
		return err
	}
	schedules, err := r.schedulesOf(recipes.NewQueue(r.client, path))
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, schedulesJSON{schedules})
}

func (r *request) schedulesOf(queue *recipes.Queue) ([]scheduleJSON, error) {
	schedules, err := queue.Schedules(r.ctx)
	described := []scheduleJSON{}
	for _, s := range schedules {
		described = append(described, scheduleJSON{s.Name, s.Cron, s.Zone, s.Priority, s.RunMissed, s.Next.UnixMilli(), s.Overdue()})
	}
	return described, err
}
