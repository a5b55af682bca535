package queuecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/recipes"
	"golang.org/x/sync/errgroup"
)

const (
	itemReadsMax     = 32 // concurrent reads of items' data, each of up to 1 MiB
	itemPreviewRunes = 60 // length of the data preview in the table
)

type ListedItemRecord struct {
	ID       string            `json:"id"`               // the job's ID
	Path     string            `json:"path"`             // the path of its node
	State    recipes.ItemState `json:"state"`            // `ready`, `claimed`, `delayed`, `failed` or `blocked`
	Priority int               `json:"priority"`         // from 0 (taken first) to 999
	Attempts int64             `json:"attempts"`         // the number of deliveries so far
	AddedMS  int64             `json:"added_ms"`         // the time at which it was added or retried
	DueMS    int64             `json:"due_ms,omitempty"` // the time at which a delayed job becomes ready
	render.DataJSON
	Origin string          `json:"origin"`           // the queue to which it was added
	Errors []FailureRecord `json:"errors,omitempty"` // the errors of earlier attempts

	data []byte
}

type FailureRecord struct {
	Attempt int64  `json:"attempt"` // the attempt, counted from 1
	TimeMS  int64  `json:"time_ms"` // the time at which it failed
	Error   string `json:"error"`   // the error text
}

// queueItems returns the items that list yields, sorted by priority and age. If some items are
// unreadable, it returns the readable ones along with [client.ErrNoAuth].
func queueItems(
	c *command.Call, path string, list func(*recipes.Queue, context.Context) iter.Seq2[recipes.ItemInfo, error],
) (items []recipes.ItemInfo, _ error) {
	err := withQueue(c, path, func(q *recipes.Queue, ctx context.Context) error {
		for item, err := range list(q, ctx) {
			if err != nil {
				return err
			}
			items = append(items, item)
		}
		return nil
	})
	if err != nil && !errors.Is(err, client.ErrNoAuth) {
		return nil, err
	}
	slices.SortStableFunc(items, func(a, b recipes.ItemInfo) int {
		return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(a.Stat.Czxid, b.Stat.Czxid))
	})
	return items, err
}

func listItems(c *command.Call, queue string) error {
	items, listErr := queueItems(c, queue, (*recipes.Queue).Items)
	return cmp.Or(printItems(c, queue, items, []string{"id", "state", "attempts", "added", "data"}, func(r *ListedItemRecord) []string {
		return []string{string(r.State), strconv.FormatInt(r.Attempts, 10), time.UnixMilli(r.AddedMS).Format(time.DateTime), preview(r.data)}
	}), listErr)
}

// listFailed lists the items that requeue accepts.
func listFailed(c *command.Call, queue string) error {
	items, listErr := queueItems(c, queue, (*recipes.Queue).Failed)
	return cmp.Or(printItems(c, queue, items, []string{"id", "failed", "data", "last error"}, func(r *ListedItemRecord) []string {
		if len(r.Errors) == 0 {
			return []string{"-", preview(r.data), "-"}
		}
		last := r.Errors[len(r.Errors)-1]
		return []string{time.UnixMilli(last.TimeMS).Format(time.DateTime), preview(r.data), preview([]byte(last.Error))}
	}), listErr)
}

func canRequeue(i recipes.ItemInfo) bool { return queueitem.HasFailed(i.Path) }

// printItems prints items as JSON, or as a table in which cells follow each item's ID.
func printItems(c *command.Call, queue string, items []recipes.ItemInfo, heading []string, cells func(*ListedItemRecord) []string) error {
	rows := [][]string{heading}
	for batch := range slices.Chunk(items, itemReadsMax) {
		records, err := readItems(c, queue, batch)
		if err != nil {
			return err
		}
		for _, r := range records {
			switch {
			case r == nil:
			case c.Out.JSON:
				err = c.Out.PrintJSON(r)
			default:
				rows = append(rows, append([]string{r.ID}, cells(r)...))
			}
			if err != nil {
				return err
			}
		}
	}
	c.Out.PrintTable("", rows)
	return c.Out.Flush()
}

func newListedItemRecord(item recipes.ItemInfo, data []byte, failures []recipes.Failure) *ListedItemRecord {
	r := &ListedItemRecord{
		ID: item.ID(), Path: item.Path, State: item.State, Priority: item.Priority, Attempts: item.Attempts, AddedMS: item.Stat.CtimeMS,
		DataJSON: render.NewDataJSON(data), Origin: item.Origin(), Errors: failureRecords(failures), data: data,
	}
	if item.State == recipes.ItemDelayed {
		r.DueMS = item.Due.UnixMilli()
	}
	return r
}

func failureRecords(failures []recipes.Failure) (records []FailureRecord) {
	for _, f := range failures {
		records = append(records, FailureRecord{f.Attempt, f.Time.UnixMilli(), f.Error})
	}
	return records
}

// preview returns the start of data as a quoted string that fits on one line.
func preview(data []byte) string {
	start := fmt.Sprintf("%.*s", itemPreviewRunes, data)
	if len(start) < len(data) {
		return strconv.Quote(start) + "…"
	}
	return strconv.Quote(start)
}

// readItems returns the records of items, and nil for those that have left the queue meanwhile.
func readItems(c *command.Call, queue string, items []recipes.ItemInfo) ([]*ListedItemRecord, error) {
	cl, err := c.Client()
	if err != nil {
		return nil, err
	}
	records := make([]*ListedItemRecord, len(items))
	return records, withQueue(c, queue, func(q *recipes.Queue, ctx context.Context) error {
		var reads errgroup.Group
		for i, item := range items {
			reads.Go(func() error {
				node, err := cl.Get(ctx, item.Path)
				if errors.Is(err, client.ErrNoNode) {
					return nil
				}
				var failures []recipes.Failure
				if err == nil && item.Path != item.ID() { // an item that has had an error is renamed
					failures, err = q.Failures(ctx, item.ID())
					if errors.Is(err, client.ErrNoAuth) { // the errors are stored in its origin
						err = nil
					}
				}
				records[i] = newListedItemRecord(item, node.Data, failures)
				return err
			})
		}
		return reads.Wait()
	})
}
