package main

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

var (
	priorityOption = parse.Setting("", "priority", "NUMBER", "put, schedule: from 0 (taken first) to 999 (default 500)")
	delayOption    = parse.Setting("", "delay", "DURATION", "put: delay before the job becomes available")
	jobKeyOption   = parse.Setting("", "key", "KEY", "put: add nothing if a recent job had this key")
	keepOption     = parse.Setting("", "keep", "DURATION", "put: how long --key rejects duplicates (default 5m)")

	retryAfterOption     = parse.Setting("", "retry-after", "DURATION", "work, take: fixed delay after a failure (default: doubles from 1s to 10m)")
	maxAttemptsOption    = parse.Setting("", "max-attempts", "NUMBER", "work, take: deliveries before a job fails (default: unlimited)")
	failedQueueOption    = parse.Setting("", "failed-queue", "NAME", "work, take: move failed jobs to this queue")
	failStatusOption     = parse.Setting("", "fail-status", "STATUS", "work, take: exit status that fails the job at once")
	postponeStatusOption = parse.Setting("", "postpone-status", "STATUS", "work, take: exit status that delays the job without using an attempt")
	concurrencyOption    = parse.Setting("", "concurrency", "NUMBER", "work: jobs to run at a time (default 1)")
	stopTimeoutOption    = parse.Setting("", "stop-timeout", "DURATION", "work: how long running jobs may continue after a signal (default 25s)")
	tryTakeOption        = parse.Flag("", tryOption.Long, "take: do not wait; exit 1 if there is no job")

	itemDataOption = parse.Setting("", "if-data", "DATA", "cancel: only if the job has this data")
	moveToOption   = parse.Setting("", "to", "NAME", "move: the queue that receives the jobs")
	allItemsOption = parse.Flag("", "all", "requeue, move: every such job instead of one ID")

	zoneOption      = parse.Setting("", "zone", "ZONE", "schedule: time zone, such as Europe/Berlin (default UTC)")
	runMissedOption = parse.Flag("", "run-missed", "schedule: add a job for every missed time instead of the latest")

	consumerOptions = []parse.Option{retryAfterOption, maxAttemptsOption, failedQueueOption, failStatusOption, postponeStatusOption, sessionOption}
)

// A queueAction is a subcommand of queue.
type queueAction struct {
	name    string
	args    string // those after NAME; optional ones are in brackets
	options []parse.Option
	program bool
	run     func(c *call, path string) error
}

func queueActions() []queueAction {
	return []queueAction{
		{name: "put", args: "[DATA]", options: []parse.Option{priorityOption, delayOption, jobKeyOption, keepOption, parse.DataFile}, run: (*call).putItem},
		{name: "work", options: append([]parse.Option{concurrencyOption, stopTimeoutOption}, consumerOptions...), program: true, run: (*call).work},
		{name: "take", options: append([]parse.Option{tryTakeOption, waitOption}, consumerOptions...), program: true, run: (*call).takeItem},
		{name: "items", run: (*call).listItems},
		{name: "failed", run: (*call).listFailed},
		{name: "requeue", args: "[ID]", options: []parse.Option{allItemsOption}, run: (*call).requeueItems},
		{name: "cancel", args: "ID", options: []parse.Option{itemDataOption}, run: (*call).cancelItem},
		{name: "move", args: "[ID]", options: []parse.Option{moveToOption, allItemsOption}, run: (*call).moveItems},
		{name: "pause", run: func(c *call, path string) error { return c.withQueue(path, (*recipes.Queue).Pause) }},
		{name: "resume", run: func(c *call, path string) error { return c.withQueue(path, (*recipes.Queue).Resume) }},
		{name: "schedule", args: "SCHEDULE CRON [DATA]", options: []parse.Option{zoneOption, runMissedOption, priorityOption, parse.DataFile}, run: (*call).schedule},
		{name: "unschedule", args: "SCHEDULE", run: (*call).unschedule},
		{name: "schedules", run: (*call).listSchedules},
		{name: "length", run: (*call).queueLength},
		{name: "list", run: (*call).queueList},
	}
}

func queueVerb() *verb {
	var names []string
	var options []parse.Option
	for _, a := range queueActions() {
		names = append(names, a.name)
		for _, o := range a.options {
			if !hasOption(options, o.Long) {
				options = append(options, o)
			}
		}
	}
	return &verb{
		Syntax: parse.Syntax{
			Name: "queue", Args: "SUBCOMMAND [NAME] [ARGUMENT…]", ArgsMin: 1, ArgsMax: 5, Program: true, Paths: 2, Options: options,
		},
		timeoutPerRequest: true, actions: names, group: "Coordination",
		summary: "add, process, schedule and inspect the jobs of a work queue",
		details: `  put NAME DATA                       add a job, and print its ID
  work NAME -- PROGRAM                run PROGRAM for each job until interrupted
  take NAME [-- PROGRAM]              handle one job, or print and remove it
  items NAME                          list the jobs by priority and age
  failed NAME                         list the failed jobs with their last error
  requeue NAME ID|--all               retry failed jobs in their own queue
  cancel NAME ID                      remove a job that is not claimed
  move NAME ID|--all --to NAME        move unclaimed jobs to another queue
  pause NAME, resume NAME             stop and continue deliveries
  schedule NAME SCHEDULE CRON [DATA]  add a job at each due time
  unschedule NAME SCHEDULE            remove a schedule
  schedules NAME                      list the schedules and their next runs
  length NAME                         count the jobs that have not failed
  list [NAME]                         list the queues in use

A relative NAME is resolved under /queues. A job keeps its ID through retries and moves.

PROGRAM gets the job's data on standard input, its ID in COXSWAIN_ITEM, and COXSWAIN_ATTEMPT,
COXSWAIN_PATH, COXSWAIN_LOCK and COXSWAIN_FENCE. A scheduled job also has its due time in
COXSWAIN_DUE. If PROGRAM succeeds, the job is removed. Otherwise its exit status is stored as the job's
error, and the job is retried after a delay. See help lock for what happens if the claim is lost.

After a signal, work lets its programs finish for --stop-timeout. It then kills them, and their jobs
use no attempt. take forwards the signal, and exits with PROGRAM's status. --postpone-status delays a
job by --retry-after, or by a minute.

CRON has five fields, or six with seconds first. Workers add the due jobs, so a schedule is overdue
while its queue has none.

  cox queue put thumbnails photo-17.jpg --key photo-17
  cox queue work thumbnails --max-attempts 5 -- ./resize
  cox queue failed thumbnails
  cox queue requeue thumbnails --all
  cox queue schedule reports nightly '0 3 * * *' --zone Europe/Berlin
  queue length thumbnails`,
		run: runQueue, readOnly: actionIs("items", "failed", "schedules", "length", "list"),
	}
}

func hasOption(options []parse.Option, long string) bool {
	return slices.ContainsFunc(options, func(o parse.Option) bool { return o.Long == long })
}

func runQueue(c *call) error {
	actions := queueActions()
	i := slices.IndexFunc(actions, func(a queueAction) bool { return a.name == c.Args[0] })
	if i < 0 {
		return c.Misuse("queue subcommand must be one of %s, not %q", strings.Join(c.verb.actions, ", "), c.Args[0])
	}
	action := actions[i]
	path, err := c.recipePath(layout.QueuesRoot)
	if err != nil {
		return err
	}
	switch wanted, given := strings.Fields(action.args), max(len(c.Args)-2, 0); {
	case given > len(wanted):
		return c.Misuse("queue %s: unexpected argument %q", action.name, c.Args[2+len(wanted)])
	case given < len(wanted) && !strings.HasPrefix(wanted[given], "["):
		return c.Misuse("queue %s: %s is missing", action.name, wanted[given])
	case !action.program && c.Program != nil:
		return c.Misuse("queue %s runs no program", action.name)
	}
	for _, other := range actions {
		for _, o := range other.options {
			if c.Has(o.Long) && !hasOption(action.options, o.Long) {
				return c.Misuse("--%s belongs to queue %s", o.Long, other.name)
			}
		}
	}
	return action.run(c, path)
}

// withQueue calls use with the queue at path and the context for one request.
func (c *call) withQueue(path string, use func(*recipes.Queue, context.Context) error) error {
	cl, err := c.client()
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	return use(recipes.NewQueue(cl, path), ctx)
}

type queueLengthRecord struct {
	Path   string `json:"path"`   // the queue's path
	Length int64  `json:"length"` // the number of jobs that have not failed
}

func (r *queueLengthRecord) PrintText(o *render.Output) { o.Printf("%d\n", r.Length) }

func (c *call) queueLength(path string) error {
	return c.withQueue(path, func(q *recipes.Queue, ctx context.Context) error {
		n, err := q.Len(ctx)
		if err != nil {
			return err
		}
		return c.print(&queueLengthRecord{path, n})
	})
}

type queuedRecord struct {
	Path    string `json:"path"`              // the job's ID; with `existed`, that of the earlier job
	Existed bool   `json:"existed,omitempty"` // true if an earlier job had the same key
}

func (r *queuedRecord) PrintText(o *render.Output) {
	if r.Existed {
		o.Printf("Already queued %s\n", r.Path)
	} else {
		o.Printf("Queued %s\n", r.Path)
	}
}

func (c *call) putItem(path string) error {
	data, ok, err := c.data(2)
	if err != nil {
		return err
	} else if !ok {
		return c.Misuse("queue put: DATA is missing")
	}
	priority, priorityErr := c.priority()
	delay, delayErr := c.itemDelay(delayOption)
	keep, hasKeep, keepErr := c.Duration(keepOption.Long)
	if err := cmp.Or(priorityErr, delayErr, keepErr); err != nil {
		return err
	}
	options := []recipes.PutOption{priority}
	if c.Has(jobKeyOption.Long) {
		options = append(options, recipes.Key(c.Values[jobKeyOption.Long], keep))
	} else if hasKeep {
		return c.Misuse("--keep needs --key")
	}
	return c.withQueue(path, func(q *recipes.Queue, ctx context.Context) error {
		ops, err := q.PutAfterOps("", delay, data, options...)
		if err != nil {
			return err
		}
		results, err := c.shell.client.Multi(ctx, ops...)
		if err != nil {
			return err
		}
		return c.print(&queuedRecord{results[0].Path, results[0].Existed})
	})
}

// priority returns the value of --priority, or the default.
func (c *call) priority() (recipes.PutOption, error) {
	if !c.Has(priorityOption.Long) {
		return recipes.Priority(queueitem.PriorityDefault), nil
	}
	priority, err := usertext.Uint(c.Values[priorityOption.Long])
	if err != nil || priority > 999 {
		return nil, c.Misuse("--priority: want 0 to 999, not %q", c.Values[priorityOption.Long])
	}
	return recipes.Priority(int(priority)), nil
}

func (c *call) cancelItem(path string) error {
	var guards []client.WriteOption
	if c.Has(itemDataOption.Long) {
		guards = append(guards, client.IfData([]byte(c.Values[itemDataOption.Long])))
	}
	return c.withQueue(path, func(q *recipes.Queue, ctx context.Context) error { return q.Cancel(ctx, c.Args[2], guards...) })
}

// itemDelay returns the value of a delay option, or 0 if it is absent.
func (c *call) itemDelay(option parse.Option) (time.Duration, error) {
	if !c.Has(option.Long) {
		return 0, nil
	}
	delay, err := usertext.Duration(c.Values[option.Long])
	if err != nil {
		return 0, c.Misuse("--%s: %v", option.Long, err)
	}
	if delay > recipes.DelayMax {
		return 0, c.Misuse("--%s: want at most 34 years, not %q", option.Long, c.Values[option.Long])
	}
	return delay, nil
}
