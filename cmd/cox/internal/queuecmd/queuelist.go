package queuecmd

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
	"golang.org/x/sync/errgroup"
)

type QueueListRecord struct {
	Queues []QueueSummary `json:"queues"` // the queues in use
}

type QueueSummary struct {
	Name    string `json:"name"`             // the queue's name
	Path    string `json:"path"`             // its path
	Length  int64  `json:"length"`           // the number of jobs that have not failed
	Waiting int64  `json:"waiting"`          // the number of waiting consumers
	Failed  int64  `json:"failed"`           // the number of failed jobs
	Paused  bool   `json:"paused,omitempty"` // true if the queue is paused
}

func (r *QueueListRecord) PrintText(o *render.Output) {
	rows := [][]string{{"name", "length", "waiting consumers", "failed"}}
	for _, q := range r.Queues {
		length := strconv.FormatInt(q.Length, 10)
		if q.Paused {
			length += ", paused"
		}
		rows = append(rows, []string{q.Name, length, strconv.FormatInt(q.Waiting, 10), strconv.FormatInt(q.Failed, 10)})
	}
	o.PrintTable("", rows)
}

// queueReadsMax is the number of queues that are counted concurrently.
const queueReadsMax = 100

func queueList(c *command.Call, folder string) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	paths, complete, err := recipes.FindQueues(ctx, cl, folder)
	if err != nil {
		return err
	}
	slices.Sort(paths)
	r := &QueueListRecord{Queues: make([]QueueSummary, len(paths))}
	var reads errgroup.Group
	reads.SetLimit(queueReadsMax)
	for i, at := range paths {
		reads.Go(func() error {
			queue := recipes.NewQueue(cl, at)
			length, lengthErr := queue.Len(ctx)
			waiting, waitingErr := queue.Consumers(ctx)
			failed, failedErr := queueitem.CountFailed(ctx, cl, at)
			paused, pausedErr := queue.Paused(ctx)
			r.Queues[i] = QueueSummary{strings.TrimPrefix(at, layout.QueuesRoot+"/"), at, length, waiting, failed, paused}
			return cmp.Or(lengthErr, waitingErr, failedErr, pausedErr)
		})
	}
	if err := reads.Wait(); err != nil {
		return err
	}
	if err := c.Print(r); err != nil || complete {
		return err
	}
	return fmt.Errorf("the list may be incomplete: %s has unreadable nodes or too many; list a folder below it", folder)
}
