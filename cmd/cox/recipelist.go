package main

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

// under returns a verb's run function that calls run with the path of the first argument, NAME. A
// relative NAME is resolved under root, and an omitted one stands for root.
func under(root string, run func(c *call, path string) error) func(*call) error {
	return func(c *call) error {
		if len(c.Args) == 0 {
			return run(c, root)
		}
		path, err := c.pathOf(c.Args[0], root)
		if err != nil {
			return err
		}
		return run(c, path)
	}
}

type queueListRecord struct {
	Queues []queueSummary `json:"queues"` // the queues in use
}

type queueSummary struct {
	Name    string `json:"name"`             // the queue's name
	Path    string `json:"path"`             // its path
	Length  int64  `json:"length"`           // the number of jobs that have not failed
	Waiting int64  `json:"waiting"`          // the number of waiting consumers
	Failed  int64  `json:"failed"`           // the number of failed jobs
	Paused  bool   `json:"paused,omitempty"` // true if the queue is paused
}

func (r *queueListRecord) PrintText(o *render.Output) {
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

func (c *call) queueList(folder string) error {
	cl, err := c.client()
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	paths, complete, err := recipes.FindQueues(ctx, cl, folder)
	if err != nil {
		return err
	}
	slices.Sort(paths)
	r := &queueListRecord{Queues: make([]queueSummary, len(paths))}
	var reads errgroup.Group
	reads.SetLimit(queueReadsMax)
	for i, at := range paths {
		reads.Go(func() error {
			queue := recipes.NewQueue(cl, at)
			length, lengthErr := queue.Len(ctx)
			waiting, waitingErr := queue.Consumers(ctx)
			failed, failedErr := queueitem.CountFailed(ctx, cl, at)
			paused, pausedErr := queue.Paused(ctx)
			r.Queues[i] = queueSummary{strings.TrimPrefix(at, layout.QueuesRoot+"/"), at, length, waiting, failed, paused}
			return cmp.Or(lengthErr, waitingErr, failedErr, pausedErr)
		})
	}
	if err := reads.Wait(); err != nil {
		return err
	}
	if err := c.print(r); err != nil || complete {
		return err
	}
	return fmt.Errorf("the list may be incomplete: %s has unreadable nodes or too many; list a folder below it", folder)
}

type configListRecord struct {
	Configs []configSummary `json:"configs"` // the configurations
}

type configSummary struct {
	Name   string `json:"name"`    // the configuration's name
	Path   string `json:"path"`    // its path
	TimeMS int64  `json:"time_ms"` // the time of its last change
}

func (r *configListRecord) PrintText(o *render.Output) {
	rows := [][]string{{"name", "modified"}}
	for _, config := range r.Configs {
		rows = append(rows, []string{config.Name, time.UnixMilli(config.TimeMS).Format(time.DateTime)})
	}
	o.PrintTable("", rows)
}

// configList lists the configurations under folder. Any node with data counts, even if cox config
// did not write it, except for version nodes.
func (c *call) configList(folder string) error {
	r := &configListRecord{Configs: []configSummary{}}
	_, complete, err := c.checkedSubtree(folder, func(e client.Entry) error {
		if e.Stat.DataLength > 0 && layout.ParseVersion(path.Base(e.Path)) == 0 {
			name := strings.TrimPrefix(e.Path, layout.ConfigRoot+"/")
			r.Configs = append(r.Configs, configSummary{name, e.Path, e.Stat.MtimeMS})
		}
		return nil
	})
	absent := errors.Is(err, client.ErrNoNode)
	if err != nil && !absent {
		return err
	}
	if err := c.print(r); err != nil || complete || absent {
		return err
	}
	return fmt.Errorf("the list may be incomplete: %s has unreadable nodes; list a folder below it", folder)
}
