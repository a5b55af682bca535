package queuecmd

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/recipes"
)

type ScheduleRecord struct {
	Name      string `json:"name"`       // the schedule's name
	Cron      string `json:"cron"`       // its cron expression
	Zone      string `json:"zone"`       // its time zone
	Priority  int    `json:"priority"`   // the priority of its jobs
	RunMissed bool   `json:"run_missed"` // true if every missed time gets a job, not only the latest
	NextMS    int64  `json:"next_ms"`    // the time of the next run
	Overdue   bool   `json:"overdue"`    // true if that run is overdue
}

type SchedulesRecord struct {
	Schedules []ScheduleRecord `json:"schedules"` // the schedules
}

func (r *SchedulesRecord) PrintText(o *render.Output) {
	rows := [][]string{{"schedule", "cron", "zone", "next run"}}
	for _, s := range r.Schedules {
		next := time.UnixMilli(s.NextMS).Format(time.DateTime + " MST")
		if s.Overdue {
			next += ", overdue"
		}
		rows = append(rows, []string{s.Name, s.Cron, s.Zone, next})
	}
	o.PrintTable("", rows)
}

func addSchedule(c *command.Call, path string) error {
	data, _, dataErr := c.Data(3)
	priority, priorityErr := parsePriority(c)
	if err := cmp.Or(dataErr, priorityErr); err != nil {
		return err
	}
	name, options := c.Args[1], []recipes.ScheduleOption{priority}
	if c.Has(runMissedOption.Long) {
		options = append(options, recipes.RunMissed())
	}
	return withQueue(c, path, func(q *recipes.Queue, ctx context.Context) error {
		if err := q.Schedule(ctx, name, c.Args[2], c.Values[zoneOption.Long], data, options...); err != nil {
			return err
		}
		schedules, err := q.Schedules(ctx)
		if err != nil {
			c.Out.Note("the schedule is stored, but its next run cannot be read: %v", err)
			return nil
		}
		return printSchedules(c, slices.DeleteFunc(schedules, func(s recipes.ScheduleInfo) bool { return s.Name != name }))
	})
}

func unschedule(c *command.Call, path string) error {
	return withQueue(c, path, func(q *recipes.Queue, ctx context.Context) error { return q.Unschedule(ctx, c.Args[1]) })
}

func listSchedules(c *command.Call, path string) error {
	return withQueue(c, path, func(q *recipes.Queue, ctx context.Context) error {
		schedules, err := q.Schedules(ctx)
		if err != nil {
			return err
		}
		return printSchedules(c, schedules)
	})
}

func printSchedules(c *command.Call, schedules []recipes.ScheduleInfo) error {
	r := &SchedulesRecord{Schedules: []ScheduleRecord{}}
	for _, s := range schedules {
		r.Schedules = append(r.Schedules, ScheduleRecord{s.Name, s.Cron, s.Zone, s.Priority, s.RunMissed, s.Next.UnixMilli(), s.Overdue()})
	}
	return c.Print(r)
}
