package queuecmd

import (
	"cmp"
	"context"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/holdcmd"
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
	jobTimeoutOption     = parse.Setting("", "job-timeout", "DURATION", "kill a program and fail its attempt after this long")
	resultOption         = parse.Flag("", "result", "store the program's output, up to 64 KiB, as the job's result")
	keepResultOption     = parse.Setting("", "keep", "DURATION", "how long the result is kept (default 10m)")
	awaitOption          = parse.Flag("", "wait", "wait until the job has ended; exit 1 unless it has finished")
	tryTakeOption        = parse.Flag("", holdcmd.TryOption.Long, "do not wait; exit 1 if there is no job")

	itemDataOption = parse.Setting("", "if-data", "DATA", "only if the job has this data")
	moveToOption   = parse.Setting("", "to", "NAME", "the queue that receives the jobs")

	zoneOption      = parse.Setting("", "zone", "ZONE", "time zone, such as Europe/Berlin (default UTC)")
	runMissedOption = parse.Flag("", "run-missed", "add a job for every missed time instead of the latest")

	consumerOptions = []parse.Option{
		retryAfterOption, maxAttemptsOption, failedQueueOption, failStatusOption, postponeStatusOption,
		resultOption, keepResultOption, holdcmd.SessionOption,
	}
)

func QueueVerb() *command.Verb {
	return &command.Verb{
		Name:              "queue",
		TimeoutPerRequest: true, Group: "Coordination",
		Summary: "add, process, schedule and inspect the jobs of a work queue",
		Details: `A relative NAME is resolved under /queues. A job keeps its ID through retries and moves.

  cox queue put thumbnails photo-17.jpg --key photo-17
  cox queue work thumbnails --max-attempts 5 -- ./resize
  cox queue failed thumbnails
  cox queue requeue thumbnails --all
  queue length thumbnails`,
		Subcommands: []*command.Verb{{
			Name: "put", Args: "NAME [DATA]", ArgsMin: 1, ArgsMax: 2, Paths: 1,
			Options: []parse.Option{priorityOption, delayOption, jobKeyOption, keepOption, parse.DataFile},
			Summary: "add a job, and print its ID",
			Details: `The job's data is DATA, standard input if DATA is -, or the contents of --data-file.

  cox queue put thumbnails photo-17.jpg --key photo-17`,
			Run: onQueue(putItem),
		}, {
			Name: "work", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1, Program: true,
			Options: append([]parse.Option{concurrencyOption, jobTimeoutOption, stopTimeoutOption}, consumerOptions...),
			Summary: "run a program for each job until interrupted",
			Details: `PROGRAM gets the job's data on standard input, its ID in COXSWAIN_ITEM, and COXSWAIN_ATTEMPT,
COXSWAIN_PATH, COXSWAIN_LOCK and COXSWAIN_FENCE. A scheduled job also has its due time in
COXSWAIN_DUE. If PROGRAM succeeds, the job is removed. Otherwise its exit status is stored as the
job's error, and the job is retried after a delay. See help lock for what happens if the claim is
lost.

After a signal, work lets its programs finish for --stop-timeout. It then kills them, and their jobs
use no attempt. --postpone-status delays a job by --retry-after, or by a minute.

  cox queue work thumbnails --max-attempts 5 -- ./resize`,
			Run: onQueue(work),
		}, {
			Name: "take", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1, Program: true,
			Options: append([]parse.Option{tryTakeOption, holdcmd.WaitOption}, consumerOptions...),
			Summary: "handle one job, or print and remove it",
			Details: `PROGRAM gets the job as help queue work describes. take forwards signals to it, and exits with its
status.

  cox queue take thumbnails --wait 1m -- ./resize`,
			Run: onQueue(takeItem),
		}, {
			Name: "progress", Args: "DATA", ArgsMin: 1, ArgsMax: 1,
			Summary: "report progress from the program of work or take",
			Run:     reportProgress,
		}, {
			Name: "job", Args: "NAME ID", ArgsMin: 2, ArgsMax: 2, Paths: 1, Options: []parse.Option{awaitOption},
			Summary: "show a job's state, errors, progress and result",
			Details: `A job that has left the queue is unknown, unless it was aborted or its worker has stored a result.
The exit status is then 1.

  cox queue job thumbnails 500-0000000007 --wait`,
			Run: onQueue(showJob), ReadOnly: command.Always,
		}, {
			Name: "items", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Summary: "list the jobs by priority and age",
			Run:     onQueue(listItems), ReadOnly: command.Always,
		}, {
			Name: "failed", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Summary: "list the failed jobs with their last error",
			Run:     onQueue(listFailed), ReadOnly: command.Always,
		}, {
			Name: "requeue", Args: "NAME ID|--all", ArgsMin: 1, ArgsMax: 2, Paths: 1,
			Options: []parse.Option{parse.Flag("", "all", "every failed job instead of one ID")},
			Summary: "retry failed jobs in their own queue",
			Run:     onQueue(requeueItems),
		}, {
			Name: "cancel", Args: "NAME ID", ArgsMin: 2, ArgsMax: 2, Paths: 1,
			Options: []parse.Option{itemDataOption},
			Summary: "remove a job that is not claimed",
			Run:     onQueue(cancelItem),
		}, {
			Name: "abort", Args: "NAME ID", ArgsMin: 2, ArgsMax: 2, Paths: 1,
			Summary: "remove a job, and stop it if it is running",
			Run:     onQueue(abortJob),
		}, {
			Name: "move", Args: "NAME ID|--all --to NAME", ArgsMin: 1, ArgsMax: 2, Paths: 1,
			Options: []parse.Option{moveToOption, parse.Flag("", "all", "every job that has not failed instead of one ID")},
			Summary: "move unclaimed jobs to another queue",
			Run:     onQueue(moveItems),
		}, {
			Name: "pause", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Summary: "stop deliveries",
			Run:     onQueue(pauseQueue),
		}, {
			Name: "resume", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Summary: "continue deliveries",
			Run:     onQueue(resumeQueue),
		}, {
			Name: "schedule", Args: "NAME SCHEDULE CRON [DATA]", ArgsMin: 3, ArgsMax: 4, Paths: 1,
			Options: []parse.Option{zoneOption, runMissedOption, priorityOption, parse.DataFile},
			Summary: "add a job at each due time",
			Details: `CRON has five fields, or six with seconds first. Workers add the due jobs, so a schedule is overdue
while its queue has none.

  cox queue schedule reports nightly '0 3 * * *' --zone Europe/Berlin`,
			Run: onQueue(addSchedule),
		}, {
			Name: "unschedule", Args: "NAME SCHEDULE", ArgsMin: 2, ArgsMax: 2, Paths: 1,
			Summary: "remove a schedule",
			Run:     onQueue(unschedule),
		}, {
			Name: "schedules", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Summary: "list the schedules and their next runs",
			Run:     onQueue(listSchedules), ReadOnly: command.Always,
		}, {
			Name: "length", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
			Summary: "count the jobs that have not failed",
			Run:     onQueue(queueLength), ReadOnly: command.Always,
		}, {
			Name: "list", Args: "[NAME]", ArgsMax: 1, Paths: 1,
			Summary: "list the queues in use under /queues, or under NAME",
			Run:     onQueue(queueList), ReadOnly: command.Always,
		}},
	}
}

func onQueue(run func(c *command.Call, path string) error) func(*command.Call) error {
	return holdcmd.Under(layout.QueuesRoot, run)
}

func pauseQueue(c *command.Call, path string) error {
	return withQueue(c, path, (*recipes.Queue).Pause)
}

func resumeQueue(c *command.Call, path string) error {
	return withQueue(c, path, (*recipes.Queue).Resume)
}

// withQueue calls use with the queue at path and the context for one request.
func withQueue(c *command.Call, path string, use func(*recipes.Queue, context.Context) error) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	return use(recipes.NewQueue(cl, path), ctx)
}

type QueueLengthRecord struct {
	Path   string `json:"path"`   // the queue's path
	Length int64  `json:"length"` // the number of jobs that have not failed
}

func (r *QueueLengthRecord) PrintText(o *render.Output) { o.Printf("%d\n", r.Length) }

func queueLength(c *command.Call, path string) error {
	return withQueue(c, path, func(q *recipes.Queue, ctx context.Context) error {
		n, err := q.Len(ctx)
		if err != nil {
			return err
		}
		return c.Print(&QueueLengthRecord{path, n})
	})
}

type QueuedRecord struct {
	Path    string `json:"path"`              // the job's ID; with `existed`, that of the earlier job
	Existed bool   `json:"existed,omitempty"` // true if an earlier job had the same key
}

func (r *QueuedRecord) PrintText(o *render.Output) {
	if r.Existed {
		o.Printf("Already queued %s\n", r.Path)
	} else {
		o.Printf("Queued %s\n", r.Path)
	}
}

func putItem(c *command.Call, path string) error {
	data, ok, err := c.Data(1)
	if err != nil {
		return err
	} else if !ok {
		return c.Misuse("queue put: DATA is missing")
	}
	priority, priorityErr := parsePriority(c)
	delay, delayErr := itemDelay(c, delayOption)
	keep, hasKeep, keepErr := c.Duration(keepOption.Long)
	if err := cmp.Or(priorityErr, delayErr, keepErr); err != nil {
		return err
	}
	var queued QueuedRecord
	options := []recipes.PutOption{priority, recipes.Existed(&queued.Existed)}
	if c.Has(jobKeyOption.Long) {
		options = append(options, recipes.Key(c.Values[jobKeyOption.Long], keep))
	} else if hasKeep {
		return c.Misuse("--keep needs --key")
	}
	return withQueue(c, path, func(q *recipes.Queue, ctx context.Context) error {
		if queued.Path, err = q.PutAfter(ctx, delay, data, options...); err != nil {
			return err
		}
		return c.Print(&queued)
	})
}

// parsePriority returns the value of --priority, or the default.
func parsePriority(c *command.Call) (recipes.PutOption, error) {
	if !c.Has(priorityOption.Long) {
		return recipes.Priority(queueitem.PriorityDefault), nil
	}
	priority, err := usertext.Uint(c.Values[priorityOption.Long])
	if err != nil || priority > 999 {
		return nil, c.Misuse("--priority: want 0 to 999, not %q", c.Values[priorityOption.Long])
	}
	return recipes.Priority(int(priority)), nil
}

func cancelItem(c *command.Call, path string) error {
	var guards []client.WriteOption
	if c.Has(itemDataOption.Long) {
		guards = append(guards, client.IfData([]byte(c.Values[itemDataOption.Long])))
	}
	return withQueue(c, path, func(q *recipes.Queue, ctx context.Context) error { return q.Cancel(ctx, c.Args[1], guards...) })
}

// itemDelay returns the value of a delay option, or 0 if it is absent.
func itemDelay(c *command.Call, option parse.Option) (time.Duration, error) {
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
