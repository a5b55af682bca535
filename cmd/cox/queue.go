package main

import (
	"cmp"
	"context"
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
	priorityOption = parse.Setting("", "priority", "NUMBER", "from 0 (taken first) to 999 (default 500)")
	delayOption    = parse.Setting("", "delay", "DURATION", "delay before the job becomes available")
	jobKeyOption   = parse.Setting("", "key", "KEY", "add nothing if a recent job had this key")
	keepOption     = parse.Setting("", "keep", "DURATION", "how long --key rejects duplicates (default 5m)")

	retryAfterOption     = parse.Setting("", "retry-after", "DURATION", "fixed delay after a failure (default: doubles from 1s to 10m)")
	maxAttemptsOption    = parse.Setting("", "max-attempts", "NUMBER", "deliveries before a job fails (default: unlimited)")
	failedQueueOption    = parse.Setting("", "failed-queue", "NAME", "move failed jobs to this queue")
	failStatusOption     = parse.Setting("", "fail-status", "STATUS", "exit status that fails the job at once")
	postponeStatusOption = parse.Setting("", "postpone-status", "STATUS", "exit status that delays the job without using an attempt")
	concurrencyOption    = parse.Setting("", "concurrency", "NUMBER", "jobs to run at a time (default 1)")
	stopTimeoutOption    = parse.Setting("", "stop-timeout", "DURATION", "how long running jobs may continue after a signal (default 25s)")
	tryTakeOption        = parse.Flag("", tryOption.Long, "do not wait; exit 1 if there is no job")

	itemDataOption = parse.Setting("", "if-data", "DATA", "only if the job has this data")
	moveToOption   = parse.Setting("", "to", "NAME", "the queue that receives the jobs")

	zoneOption      = parse.Setting("", "zone", "ZONE", "time zone, such as Europe/Berlin (default UTC)")
	runMissedOption = parse.Flag("", "run-missed", "add a job for every missed time instead of the latest")

	consumerOptions = []parse.Option{retryAfterOption, maxAttemptsOption, failedQueueOption, failStatusOption, postponeStatusOption, sessionOption}
)

func queueVerb() *verb {
	return &verb{
		Syntax:            parse.Syntax{Name: "queue"},
		timeoutPerRequest: true, group: "Coordination",
		summary: "add, process, schedule and inspect the jobs of a work queue",
		details: `A relative NAME is resolved under /queues. A job keeps its ID through retries and moves.

  cox queue put thumbnails photo-17.jpg --key photo-17
  cox queue work thumbnails --max-attempts 5 -- ./resize
  cox queue failed thumbnails
  cox queue requeue thumbnails --all
  queue length thumbnails`,
		subcommands: []*verb{{
			Syntax: parse.Syntax{
				Name: "put", Args: "NAME [DATA]", ArgsMin: 1, ArgsMax: 2, Paths: 1,
				Options: []parse.Option{priorityOption, delayOption, jobKeyOption, keepOption, parse.DataFile},
			},
			summary: "add a job, and print its ID",
			details: `The job's data is DATA, standard input if DATA is -, or the contents of --data-file.

  cox queue put thumbnails photo-17.jpg --key photo-17`,
			run: onQueue((*call).putItem),
		}, {
			Syntax: parse.Syntax{
				Name: "work", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1, Program: true,
				Options: append([]parse.Option{concurrencyOption, stopTimeoutOption}, consumerOptions...),
			},
			summary: "run a program for each job until interrupted",
			details: `PROGRAM gets the job's data on standard input, its ID in COXSWAIN_ITEM, and COXSWAIN_ATTEMPT,
COXSWAIN_PATH, COXSWAIN_LOCK and COXSWAIN_FENCE. A scheduled job also has its due time in
COXSWAIN_DUE. If PROGRAM succeeds, the job is removed. Otherwise its exit status is stored as the
job's error, and the job is retried after a delay. See help lock for what happens if the claim is
lost.

After a signal, work lets its programs finish for --stop-timeout. It then kills them, and their jobs
use no attempt. --postpone-status delays a job by --retry-after, or by a minute.

  cox queue work thumbnails --max-attempts 5 -- ./resize`,
			run: onQueue((*call).work),
		}, {
			Syntax: parse.Syntax{
				Name: "take", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1, Program: true,
				Options: append([]parse.Option{tryTakeOption, waitOption}, consumerOptions...),
			},
			summary: "handle one job, or print and remove it",
			details: `PROGRAM gets the job as help queue work describes. take forwards signals to it, and exits with its
status.

  cox queue take thumbnails --wait 1m -- ./resize`,
			run: onQueue((*call).takeItem),
		}, {
			Syntax:  parse.Syntax{Name: "items", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1},
			summary: "list the jobs by priority and age",
			run:     onQueue((*call).listItems), readOnly: always,
		}, {
			Syntax:  parse.Syntax{Name: "failed", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1},
			summary: "list the failed jobs with their last error",
			run:     onQueue((*call).listFailed), readOnly: always,
		}, {
			Syntax: parse.Syntax{
				Name: "requeue", Args: "NAME ID|--all", ArgsMin: 1, ArgsMax: 2, Paths: 1,
				Options: []parse.Option{parse.Flag("", "all", "every failed job instead of one ID")},
			},
			summary: "retry failed jobs in their own queue",
			run:     onQueue((*call).requeueItems),
		}, {
			Syntax: parse.Syntax{
				Name: "cancel", Args: "NAME ID", ArgsMin: 2, ArgsMax: 2, Paths: 1,
				Options: []parse.Option{itemDataOption},
			},
			summary: "remove a job that is not claimed",
			run:     onQueue((*call).cancelItem),
		}, {
			Syntax: parse.Syntax{
				Name: "move", Args: "NAME ID|--all --to NAME", ArgsMin: 1, ArgsMax: 2, Paths: 1,
				Options: []parse.Option{moveToOption, parse.Flag("", "all", "every job that has not failed instead of one ID")},
			},
			summary: "move unclaimed jobs to another queue",
			run:     onQueue((*call).moveItems),
		}, {
			Syntax:  parse.Syntax{Name: "pause", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1},
			summary: "stop deliveries",
			run:     onQueue((*call).pauseQueue),
		}, {
			Syntax:  parse.Syntax{Name: "resume", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1},
			summary: "continue deliveries",
			run:     onQueue((*call).resumeQueue),
		}, {
			Syntax: parse.Syntax{
				Name: "schedule", Args: "NAME SCHEDULE CRON [DATA]", ArgsMin: 3, ArgsMax: 4, Paths: 1,
				Options: []parse.Option{zoneOption, runMissedOption, priorityOption, parse.DataFile},
			},
			summary: "add a job at each due time",
			details: `CRON has five fields, or six with seconds first. Workers add the due jobs, so a schedule is overdue
while its queue has none.

  cox queue schedule reports nightly '0 3 * * *' --zone Europe/Berlin`,
			run: onQueue((*call).schedule),
		}, {
			Syntax:  parse.Syntax{Name: "unschedule", Args: "NAME SCHEDULE", ArgsMin: 2, ArgsMax: 2, Paths: 1},
			summary: "remove a schedule",
			run:     onQueue((*call).unschedule),
		}, {
			Syntax:  parse.Syntax{Name: "schedules", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1},
			summary: "list the schedules and their next runs",
			run:     onQueue((*call).listSchedules), readOnly: always,
		}, {
			Syntax:  parse.Syntax{Name: "length", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1},
			summary: "count the jobs that have not failed",
			run:     onQueue((*call).queueLength), readOnly: always,
		}, {
			Syntax:  parse.Syntax{Name: "list", Args: "[NAME]", ArgsMax: 1, Paths: 1},
			summary: "list the queues in use under /queues, or under NAME",
			run:     onQueue((*call).queueList), readOnly: always,
		}},
	}
}

func onQueue(run func(c *call, path string) error) func(*call) error {
	return under(layout.QueuesRoot, run)
}

func (c *call) pauseQueue(path string) error { return c.withQueue(path, (*recipes.Queue).Pause) }

func (c *call) resumeQueue(path string) error { return c.withQueue(path, (*recipes.Queue).Resume) }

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
	data, ok, err := c.data(1)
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
	cl, err := c.client()
	if err != nil {
		return err
	}
	return c.withQueue(path, func(q *recipes.Queue, ctx context.Context) error {
		ops, err := q.PutAfterOps("", delay, data, options...)
		if err != nil {
			return err
		}
		results, err := cl.Multi(ctx, ops...)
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
	return c.withQueue(path, func(q *recipes.Queue, ctx context.Context) error { return q.Cancel(ctx, c.Args[1], guards...) })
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
