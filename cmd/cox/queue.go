package main

import (
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

var priorityOption = parse.Setting("", "priority", "NUMBER", "put: from 0 (taken first) to 999 (default 500)")

var (
	delayOption      = parse.Setting("", "delay", "DURATION", "put: delay before the item becomes available")
	retryAfterOption = parse.Setting("", "retry-after", "DURATION", "take: delay before redelivery if PROGRAM fails")
	itemDataOption   = parse.Setting("", "if-data", "DATA", "cancel: only if the item has this data")

	maxAttemptsOption = parse.Setting("", "max-attempts", "NUMBER", "take: deliveries before an item moves to --failed-queue")
	failedQueueOption = parse.Setting("", "failed-queue", "NAME", "take: the queue for items that have used --max-attempts")
	moveToOption      = parse.Setting("", "to", "NAME", "move: the queue that receives the items")
	moveAllOption     = parse.Flag("", "all", "move: every item that is not claimed, instead of one ID")
)

// queueOptions lists the options of each action.
var queueOptions = map[string][]parse.Option{
	"put": {priorityOption, delayOption, parse.DataFile},
	"take": {
		parse.Flag("", tryOption.Long, "take: do not wait; exit 1 if there is no item"), waitOption,
		retryAfterOption, maxAttemptsOption, failedQueueOption, sessionOption,
	},
	"move":   {moveToOption, moveAllOption},
	"items":  nil,
	"cancel": {itemDataOption},
	"length": nil,
	"list":   nil,
}

func queueVerb() *verb {
	return &verb{
		Syntax: parse.Syntax{
			Name: "queue", Args: "put|take|cancel|move|items|length|list [NAME] [DATA|ID]", ArgsMin: 1, ArgsMax: 3, Program: true, Paths: 2,
			Options: slices.Concat(queueOptions["put"], queueOptions["take"], queueOptions["cancel"], queueOptions["move"]),
		},
		timeoutPerRequest: true, actions: []string{"put", "take", "cancel", "move", "items", "length", "list"}, group: "Coordination",
		summary: "add to a work queue, or process its next item",
		details: `take waits for an item and runs PROGRAM with it on standard input. If PROGRAM succeeds the item is
removed; otherwise, or if cox is interrupted or dies, it returns to the queue. PROGRAM receives COXSWAIN_PATH,
COXSWAIN_ATTEMPT, and the claim in COXSWAIN_LOCK and COXSWAIN_FENCE. See help lock for how it is
terminated. Without a program, take prints the item and then removes it.

take handles one item and exits with PROGRAM's status, so a worker's loop must continue after a
failure, but not after 126 or 127 (PROGRAM cannot run) or 130 (Ctrl-C). Without --retry-after, a failing item stays first and blocks the others.

With --max-attempts, an item whose last attempt fails moves to --failed-queue in one transaction. If
that attempt was interrupted, the next take moves the item and continues with another one.

When its delay ends, an item goes behind those that are waiting. --retry-after changes its path;
COXSWAIN_ITEM is its ID, the path that put printed. cancel removes the unclaimed item with an ID.
IDs are not reused.

items lists a queue's items by priority and age. move transfers each unclaimed item in one transaction.
It keeps its data, priority, ACL and remaining delay, gets a new ID, and starts over at attempt 1.

length includes claimed and delayed items. A relative NAME is resolved under /queues. list shows
the queues under /queues, or under NAME, that have items or waiting consumers.

  cox queue put thumbnails photo-17.jpg
  cox queue put reminders order-9 --delay 1h
  (trap 'exit 130' INT    # even if PROGRAM handles Ctrl-C
  while :; do
    cox queue take thumbnails --retry-after 30s \
      --max-attempts 5 --failed-queue failed -- ./resize
    case $? in 0) ;; 126|127|130) break ;; *) sleep 1 ;; esac
  done)
  cox queue items failed
  cox queue move failed --all --to thumbnails
  queue length thumbnails`,
		run: runQueue, readOnly: actionIs("items", "length", "list"),
	}
}

type queueLengthRecord struct {
	Path   string `json:"path"`
	Length int64  `json:"length"`
}

func (r *queueLengthRecord) PrintText(o *render.Output) { o.Printf("%d\n", r.Length) }

type queuedRecord struct {
	Path string `json:"path"`
}

func (r *queuedRecord) PrintText(o *render.Output) { o.Printf("Queued %s\n", r.Path) }

func runQueue(c *call) error {
	action := c.Args[0]
	path, err := c.recipePath(layout.QueuesRoot)
	switch _, known := queueOptions[action]; {
	case err != nil:
		return err
	case !known:
		return c.Misuse("queue subcommand must be put, take, cancel, move, items, length or list, not %q", action)
	case action != "put" && action != "cancel" && action != "move" && len(c.Args) > 2:
		return c.Misuse("queue %s takes no DATA", action)
	case action != "take" && c.Program != nil:
		return c.Misuse("queue %s runs no program", action)
	}
	for other, options := range queueOptions {
		for _, o := range options {
			if other != action && c.Has(o.Long) {
				return c.Misuse("--%s belongs to queue %s", o.Long, other)
			}
		}
	}
	switch action {
	case "put":
		return c.putItem(path)
	case "take":
		return c.takeItem(path)
	case "cancel":
		return c.cancelItem(path)
	case "move":
		return c.moveItems(path)
	case "items":
		return c.listItems(path)
	case "list":
		return c.queueList(path)
	}
	cl, err := c.client()
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	n, err := recipes.NewQueue(cl, path).Len(ctx)
	if err != nil {
		return err
	}
	return c.print(&queueLengthRecord{path, n})
}

func (c *call) putItem(path string) error {
	data, ok, err := c.data(2)
	if err != nil {
		return err
	} else if !ok {
		return c.Misuse("queue put: DATA is missing")
	}
	var options []recipes.PutOption
	if c.Has(priorityOption.Long) {
		priority, err := usertext.Uint(c.Values[priorityOption.Long])
		if err != nil || priority > 999 {
			return c.Misuse("--priority: want 0 to 999, not %q", c.Values[priorityOption.Long])
		}
		options = append(options, recipes.Priority(int(priority)))
	}
	delay, err := c.itemDelay(delayOption)
	if err != nil {
		return err
	}
	cl, err := c.client()
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	item, err := recipes.NewQueue(cl, path).PutAfter(ctx, delay, data, options...)
	if err != nil {
		return err
	}
	return c.print(&queuedRecord{item})
}

func (c *call) cancelItem(path string) error {
	if len(c.Args) < 3 {
		return c.Misuse("queue cancel: ID is missing")
	}
	var guards []client.WriteOption
	if c.Has(itemDataOption.Long) {
		guards = append(guards, client.IfData([]byte(c.Values[itemDataOption.Long])))
	}
	cl, err := c.client()
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	return recipes.NewQueue(cl, path).Cancel(ctx, c.Args[2], guards...)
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
