package gateway

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	queuesListedMax = 1000
	itemsCountedMax = 100_000 // most items that one listing counts, across all queues
	itemsPerState   = 50      // items listed per state on each page
	readyListedMax  = 1000    // ready items across all pages; each page rereads them in delivery order
	payloadBytesMax = 4 << 10 // largest payload shown, so that a page's payloads fit in one MultiRead
)

var (
	itemStates = []string{stateReady, string(recipes.ItemClaimed), stateDelayed, stateFailed, string(recipes.ItemBlocked)}
	stateParam = param{"state", "list only the items in this state; failed includes those that failed in another queue", openapi.Enum(itemStates...)}

	everywhereParam = param{"everywhere", "also search the rest of the tree, up to 20,000 nodes", openapi.Boolean}
)

var queueItemRoutes = []route{
	{
		method: "GET", path: "/v1/queues", summary: "list the queues below /queues, or below a confined caller's grants",
		id: "listQueues", answer: getQueues, params: []param{queuesFormatParam, everywhereParam}, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, queuesJSON{}}, {http.StatusOK, mediaText, ""}},
	},
	{
		method: "GET", path: queuePath + "/items", summary: "count a queue's items by state, and list up to 50 in each state",
		id: "listItems", answer: getItems, stale: true,
		params:  []param{stateParam, {"after", "pagination cursor: a state's entry in the next field of the previous page", openapi.String}},
		returns: []response{{http.StatusOK, mediaJSON, itemsJSON{}}},
	},
	{
		method: "POST", path: queuePath + "/items/{item}/due", summary: "end an item's delay",
		id: "makeItemDue", answer: postDue, guards: writeGuards,
		returns: []response{noContent},
	},
	{
		method: "POST", path: queuePath + "/cancel", summary: "remove a waiting, delayed or failed item",
		body: "the item's id, and optionally the data or czxid that it must have", accepts: cancelJSON{},
		id: "cancelItem", answer: postCancel, guards: writeGuards,
		returns: []response{noContent},
	},
}

type itemCountsJSON struct {
	Ready    int64 `json:"ready"`               // items that can be claimed
	Claimed  int64 `json:"claimed"`             // items that a consumer holds
	Delayed  int64 `json:"delayed"`             // items that are not due yet
	Failed   int64 `json:"failed"`              // items that have failed
	Blocked  int64 `json:"blocked"`             // items with an unreadable or unrecognized child node
	OldestMS int64 `json:"oldest_ms,omitempty"` // when the oldest ready item was added or retried

	// FailedElsewhere counts the unclaimed items that came here because they failed in another queue.
	// They are also counted in their state, which is not failed.
	FailedElsewhere int64 `json:"failed_elsewhere,omitempty"`

	attemptsMax int64 // most unsuccessful attempts of an item that has not failed for good
}

func (c *itemCountsJSON) add(item recipes.ItemInfo) {
	if item.State != recipes.ItemFailed && item.State != recipes.ItemClaimed && item.From() != "" {
		c.FailedElsewhere++
	}
	if item.State == recipes.ItemClaimed {
		item.Attempts-- // the current attempt may succeed
	}
	if item.State != recipes.ItemFailed {
		c.attemptsMax = max(c.attemptsMax, item.Attempts)
	}
	switch item.State {
	case recipes.ItemReady:
		c.Ready++
		c.OldestMS = min(cmp.Or(c.OldestMS, item.Stat.CtimeMS), item.Stat.CtimeMS)
	case recipes.ItemClaimed:
		c.Claimed++
	case recipes.ItemDelayed:
		c.Delayed++
	case recipes.ItemFailed:
		c.Failed++
	default:
		c.Blocked++
	}
}

type queuesJSON struct {
	Queues  []queueSummaryJSON `json:"queues"`            // the queues in use
	Partial bool               `json:"partial,omitempty"` // more queues may exist
}

type queueSummaryJSON struct {
	queueJSON
	Consumers int64          `json:"consumers"`           // the number of waiting consumers
	Schedules []scheduleJSON `json:"schedules,omitempty"` // the queue's schedules
	// Counts holds the items by state; absent if the listing has too many items to count.
	Counts     *itemCountsJSON `json:"counts,omitempty"`
	Unreadable bool            `json:"unreadable,omitempty"` // the caller may not read the queue, so the numbers are unknown

	failed int64 // for metrics only; see countFailed
}

func getQueues(r *request) error {
	asMetrics, err := r.wantsMetrics()
	everywhere, flagErr := r.flag(everywhereParam.name)
	if err := cmp.Or(err, flagErr, r.expectPage("/", 0, false)); err != nil {
		return err
	}
	roots, err := r.queueRoots()
	if err != nil {
		return err
	}
	// Search the whole tree last, so that its limit or failure cannot hide the queues in the usual
	// folders.
	if everywhere {
		roots = append(roots, "/")
	}
	answer := queuesJSON{Queues: []queueSummaryJSON{}}
	var paths []string
	for _, root := range roots {
		found, complete, err := recipes.FindQueues(r.ctx, r.client, root)
		if err != nil && root != "/" {
			return err
		}
		paths = append(paths, slices.DeleteFunc(found, func(path string) bool { return slices.Contains(paths, path) })...)
		paths = paths[:min(len(paths), queuesListedMax+1)]
		answer.Partial = answer.Partial || err != nil || !complete || len(paths) > queuesListedMax
	}
	countable := int64(itemsCountedMax)
	for _, path := range paths[:min(len(paths), queuesListedMax)] {
		summary, err := r.summarizeQueue(path, countable)
		if err == nil && asMetrics {
			summary.failed, err = r.countFailed(summary)
		}
		summary.Unreadable = errors.Is(err, client.ErrNoAuth)
		if err != nil && !summary.Unreadable {
			return err
		}
		if summary.Counts != nil {
			countable -= summary.Length + summary.Counts.Failed
		}
		answer.Queues = append(answer.Queues, summary)
	}
	if asMetrics {
		return r.send(http.StatusOK, mediaMetrics, answer.metrics(time.Now()))
	}
	return r.reply(http.StatusOK, answer)
}

// queueRoots returns the subtrees in which to list queues: those that the caller may read, narrowed to
// the folders for queues if that is the whole tree.
func (r *request) queueRoots() ([]string, error) {
	roots, err := r.readableRoots()
	if err != nil || len(roots) > 0 && !slices.Contains(roots, "/") {
		return roots, err
	}
	roots = []string{layout.QueuesRoot}
	namespaces, _, err := r.client.Children(r.ctx, access.NamespaceParent)
	if err != nil && !errors.Is(err, client.ErrNoNode) && !errors.Is(err, client.ErrNoAuth) {
		return nil, err
	}
	for _, name := range namespaces {
		folder := access.NamespacePath(name) + layout.QueuesRoot
		_, exists, err := r.client.Exists(r.ctx, folder)
		if err != nil && !errors.Is(err, client.ErrNoAuth) {
			return nil, err
		}
		if exists {
			roots = append(roots, folder)
		}
	}
	return roots, nil
}

// summarizeQueue describes the queue at path. It also counts the items by state, unless the queue
// has more than countable items.
func (r *request) summarizeQueue(path string, countable int64) (s queueSummaryJSON, err error) {
	s.Queue = path
	queue := recipes.NewQueue(r.client, path)
	if s.Consumers, err = queue.Consumers(r.ctx); err != nil {
		return s, err
	}
	if s.queueJSON, err = r.describeQueue(path); err != nil {
		return s, err
	}
	if s.Schedules, err = r.schedulesOf(queue); err != nil {
		return s, err
	}
	// Unlike the length, this includes the failed items.
	if items, _, err := r.client.Exists(r.ctx, nodepath.Join(path, layout.ItemsName)); err != nil || items.NumChildren > countable {
		return s, err
	}
	var counts itemCountsJSON
	for item, err := range queue.Items(r.ctx) {
		if err != nil {
			return s, err
		}
		counts.add(item)
	}
	s.Counts = &counts
	return s, nil
}

type itemsJSON struct {
	Queue   string            `json:"queue"`             // the queue's path
	Paused  bool              `json:"paused,omitempty"`  // true if the queue is paused
	Counts  itemCountsJSON    `json:"counts"`            // the items by state
	Items   []listedItemJSON  `json:"items"`             // one page of items for each state
	Next    map[string]string `json:"next"`              // cursor for each state with more items
	Partial bool              `json:"partial,omitempty"` // some items are missing because the caller may not read them
	Actions []string          `json:"actions,omitempty"` // pause or resume, if the caller may request it; pause only for a queue in use
}

type listedItemJSON struct {
	ID        string `json:"id"`                   // the item's ID
	Name      string `json:"name"`                 // the name of its node
	Path      string `json:"path"`                 // the path of its node
	Czxid     string `json:"czxid"`                // the transaction that created its node
	State     string `json:"state"`                // `ready`, `claimed`, `delayed`, `failed` or `blocked`
	Priority  int    `json:"priority"`             // from 0 (taken first) to 999
	Attempts  int64  `json:"attempts"`             // the number of deliveries so far
	AddedMS   int64  `json:"added_ms"`             // the time at which it was added or retried
	DueMS     int64  `json:"due_ms,omitempty"`     // the time at which a delayed item becomes ready
	ClaimedMS int64  `json:"claimed_ms,omitempty"` // the time at which it was claimed
	Session   string `json:"session,omitempty"`    // the ID of the session that claimed it
	Bytes     int64  `json:"bytes"`                // the size of its payload
	valueJSON        // absent if large, or if the item has just been removed

	Origin      string              `json:"origin"`                 // the queue to which the item was added
	From        string              `json:"from,omitempty"`         // in a failed queue: the queue in which it failed
	Errors      []queueitem.Failure `json:"errors,omitempty"`       // the errors of earlier attempts
	ScheduledMS int64               `json:"scheduled_ms,omitempty"` // the time for which a schedule added it
	Actions     []string            `json:"actions,omitempty"`      // those of requeue, due and cancel that the caller may request
}

func newListedItem(i recipes.ItemInfo) listedItemJSON {
	item := listedItemJSON{
		ID: i.ID(), Name: i.Name, Path: i.Path, Czxid: i.Stat.Czxid.String(), State: string(i.State), Priority: i.Priority,
		Attempts: i.Attempts, AddedMS: i.Stat.CtimeMS, Bytes: i.Stat.DataLength,
		Origin: i.Origin(), From: i.From(), ScheduledMS: scheduledMS(i.ID()),
	}
	switch i.State {
	case recipes.ItemDelayed:
		item.DueMS = i.Due.UnixMilli()
	case recipes.ItemClaimed:
		item.ClaimedMS, item.Session = i.Claimed.UnixMilli(), i.Session.String()
	}
	return item
}

func getItems(r *request) error {
	path, err := r.queue()
	if err != nil {
		return err
	}
	only := r.query.Get(stateParam.name)
	if r.query.Has(stateParam.name) && !slices.Contains(itemStates, only) {
		return problem.BadRequest("state: want one of %s, not %q", strings.Join(itemStates, ", "), only)
	}
	if err := r.expectPage(path, 0, true); err != nil {
		return err
	}
	rank, err := r.deliveryRanks(path)
	if err != nil {
		return err
	}
	var ready, unranked []recipes.ItemInfo
	answer := itemsJSON{Queue: path, Items: []listedItemJSON{}, Next: map[string]string{}}
	listed, after := map[recipes.ItemState][]recipes.ItemInfo{}, r.query.Get("after")
	for item, err := range recipes.NewQueue(r.client, path).Items(r.ctx) {
		if errors.Is(err, client.ErrNoAuth) && answer.Counts != (itemCountsJSON{}) {
			answer.Partial = true
			break
		} else if err != nil {
			return err
		}
		answer.Counts.add(item)
		group := item.State
		if only == stateFailed && queueitem.HasFailed(item.Path) {
			group = recipes.ItemFailed
		}
		if only != "" && only != string(group) {
			continue
		}
		switch {
		case group == recipes.ItemReady && rank[item.Name] > 0:
			ready = append(ready, item)
		case group == recipes.ItemReady:
			unranked = insertAmongFirst(unranked, item, readyListedMax-len(rank), byPriorityAndAge)
		case itemCursor(item) > after:
			// The extra item shows that there is another page.
			listed[group] = insertAmongFirst(listed[group], item, itemsPerState+1, byCursor)
		}
	}
	// An item has no rank if its queue is paused, or if it became ready after the ranks were read.
	for _, item := range unranked {
		rank[item.Name] = len(rank) + 1
	}
	ready = slices.DeleteFunc(append(ready, unranked...), func(item recipes.ItemInfo) bool { return rank[item.Name] <= rank[after] })
	slices.SortFunc(ready, func(a, b recipes.ItemInfo) int { return cmp.Compare(rank[a.Name], rank[b.Name]) })
	listed[recipes.ItemReady] = ready
	for _, state := range slices.Sorted(maps.Keys(listed)) {
		page := listed[state]
		if len(page) > itemsPerState {
			page = page[:itemsPerState]
			answer.Next[string(state)] = itemCursor(page[itemsPerState-1])
		}
		for _, item := range page {
			entry := newListedItem(item)
			entry.Actions = r.itemActions(item)
			answer.Items = append(answer.Items, entry)
		}
	}
	if err := r.addPayloads(answer.Items); err != nil {
		return err
	}
	if answer.Paused, err = r.isPaused(path); err != nil {
		return err
	}
	answer.Actions = r.queueActions(path, answer.Paused)
	r.addFailures(answer.Items)
	return r.reply(http.StatusOK, answer)
}

// itemCursor returns the cursor for the items after item. Delayed items are sorted by when they are
// due, and the others by name.
func itemCursor(item recipes.ItemInfo) string {
	if item.State == recipes.ItemDelayed {
		return fmt.Sprintf("%015d-%s", item.Due.UnixMilli(), item.Name)
	}
	return item.Name
}

func byCursor(a, b recipes.ItemInfo) int { return cmp.Compare(itemCursor(a), itemCursor(b)) }

func byPriorityAndAge(a, b recipes.ItemInfo) int {
	return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(a.Stat.Czxid, b.Stat.Czxid), cmp.Compare(a.Name, b.Name))
}

// insertAmongFirst inserts item into the sorted items, and keeps at most limit of them.
func insertAmongFirst(items []recipes.ItemInfo, item recipes.ItemInfo, limit int, order func(a, b recipes.ItemInfo) int) []recipes.ItemInfo {
	at, _ := slices.BinarySearchFunc(items, item, order)
	items = slices.Insert(items, at, item)
	return items[:min(len(items), limit)]
}

// deliveryRanks maps the names of a queue's next ready items to their positions in delivery order,
// starting at 1.
func (r *request) deliveryRanks(queue string) (map[string]int, error) {
	page, err := r.client.ChildrenPage(r.ctx, nodepath.Join(queue, layout.ItemsName), "", readyListedMax, plumbing.PreferReadyItems())
	if err != nil && !errors.Is(err, client.ErrNoNode) {
		return nil, err
	}
	rank := map[string]int{}
	for i, item := range page.Children {
		rank[item.Name] = i + 1
	}
	return rank, nil
}

func (r *request) addPayloads(items []listedItemJSON) error {
	var small []*listedItemJSON
	var reads []client.ReadOp
	for i, item := range items {
		if item.Bytes <= payloadBytesMax {
			small = append(small, &items[i])
			reads = append(reads, client.GetOf(item.Path))
		}
	}
	results, _, err := r.client.MultiRead(r.ctx, reads)
	for i, result := range results {
		if result.Err == nil && result.Stat.Czxid.String() == small[i].Czxid {
			small[i].valueJSON = newValue(result.Data)
		}
	}
	return err
}

func (r *request) addFailures(items []listedItemJSON) {
	var paths []string
	for _, item := range items {
		paths = append(paths, item.Path)
	}
	for i, failures := range r.failuresOf(paths) {
		items[i].Errors = failures
	}
}

func postDue(r *request) error {
	path, err := r.queue()
	if err != nil {
		return err
	}
	ops, err := recipes.NewQueue(r.client, path).DueOps(r.PathValue("item"))
	if err != nil {
		return err
	}
	if _, err := r.write(nil, ops, nil); errors.Is(err, client.ErrNoNode) {
		return problem.Of(wire.CodeNoNode, "the item is not delayed, or has left the queue")
	} else if err != nil {
		return err
	}
	return r.replyEmpty(http.StatusNoContent)
}

type cancelJSON struct {
	ID     string          `json:"id" api:"required"`    // the item's ID
	Text   *string         `json:"text" api:"nonnull"`   // cancel only if the payload is this text
	JSON   json.RawMessage `json:"json"`                 // cancel only if the payload is this JSON value
	Base64 *string         `json:"base64" api:"nonnull"` // cancel only if the payload is these bytes
	Czxid  string          `json:"czxid" api:"guard"`    // cancel only if this transaction created the item's node
}

func (c *cancelJSON) guards() ([]client.WriteOption, error) {
	guards, err := (&guardJSON{Czxid: c.Czxid}).guards()
	if err != nil {
		return nil, err
	}
	data, err := (&valueJSON{Text: c.Text, JSON: c.JSON, Base64: c.Base64}).bytes()
	if data != nil {
		guards = append(guards, client.IfData(data))
	}
	return guards, err
}

func postCancel(r *request) error {
	var body cancelJSON
	if err := r.readJSON(&body); err != nil {
		return err
	}
	guards, err := body.guards()
	if err != nil {
		return err
	}
	return r.changeQueue(func(q *recipes.Queue) error { return q.Cancel(r.ctx, body.ID, guards...) })
}
