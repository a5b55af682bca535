package gateway

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

const queuePath = "/v1/queues/{name}"

var (
	delayParam    = param{"delay", "delay before the item becomes available, such as 30s", openapi.String}
	priorityParam = param{"priority", "from 0 (taken first) to 999; the default is 500", openapi.Integer}
	keyParam      = param{"key", "de-duplication key; if the queue has it, nothing is added and the status is 200", openapi.String}
	keepParam     = param{"keep", "how long the queue keeps the key once the item is due; the default is 5m", openapi.String}
)

var queueRoutes = []route{
	{
		method: "GET", path: queuePath, summary: "count a queue's items, including claimed and delayed ones, but not failed ones",
		id: "getQueue", answer: getQueue, stale: true,
		returns: []response{{http.StatusOK, mediaJSON, queueJSON{}}},
	},
	{
		method: "POST", path: queuePath, summary: "add an item", body: "the item's data",
		params: []param{priorityParam, delayParam, keyParam, keepParam},
		id:     "putItem", answer: postItem, guards: writeGuards,
		returns: []response{{http.StatusCreated, mediaJSON, pathJSON{}}, {http.StatusOK, mediaJSON, duplicateJSON{}}},
	},
	{
		method: "POST", path: queuePath + "/take", summary: "claim the next item for the session; 204 if there is none", session: true,
		id: "takeItem", waitMayVary: true, answer: postTake, params: []param{waitParam}, guards: []string{keyHeader},
		returns: []response{{http.StatusOK, mediaJSON, itemJSON{}}, attachedResponse, noContent},
	},
	{
		method: "POST", path: queuePath + "/ack", summary: "remove the claimed item, apply operations and store a result, atomically",
		body: `{"then": operations, "result": value, "keep": duration}`, accepts: ackJSON{}, optional: true,
		id: "ackItem", answer: postAck, guards: writeGuards,
		returns: []response{{http.StatusOK, mediaJSON, ackResultJSON{}}},
	},
	{
		method: "POST", path: queuePath + "/release", summary: "return the claimed item to the queue, or move it to another",
		id: "releaseItem", answer: postRelease, params: []param{delayParam, refundParam, moveParam}, guards: writeGuards,
		returns: []response{noContent, {http.StatusOK, mediaJSON, movedJSON{}}},
	},
}

type queueJSON struct {
	Queue  string `json:"queue"`            // the queue's path
	Length int64  `json:"length"`           // the number of items that have not failed
	Paused bool   `json:"paused,omitempty"` // true if the queue is paused
}

// duplicateJSON names the earlier item with the same key.
type duplicateJSON struct {
	Path    string `json:"path"`    // the ID of the earlier item
	Existed bool   `json:"existed"` // always true
}

// itemJSON is a claimed item.
type itemJSON struct {
	Path string `json:"path"` // the path of the item's node
	// ID is the item's original path, which stays the same when a retry or move changes `path`.
	ID string `json:"id"`
	valueJSON
	attachedJSON
	Attempt int64  `json:"attempt"` // this delivery, counted from 1
	Hold    string `json:"hold"`    // value for the Coxswain-Hold header
	Fence   uint64 `json:"fence"`   // the claim's fencing token

	Origin string              `json:"origin"`           // the queue to which the item was added
	Errors []queueitem.Failure `json:"errors,omitempty"` // the errors of earlier attempts
	DueMS  int64               `json:"due_ms,omitempty"` // the time for which a schedule added it
	// Suspect is true in a batch if the item may have crashed a worker; handle it alone.
	Suspect bool `json:"suspect,omitempty"`
	// Exhausted is true in a batch if the item has no attempt left; do not call its handler.
	Exhausted bool `json:"exhausted,omitempty"`
}

type ackJSON struct {
	Then   []operationJSON `json:"then"`   // operations to apply in the same transaction
	Result *valueJSON      `json:"result"` // the job's result, up to 64 KiB, which the same transaction stores
	Keep   *string         `json:"keep"`   // how long the queue keeps the result; the default is 10m
}

type ackResultJSON struct {
	transactionResultJSON
	Warnings []string `json:"warnings,omitempty"` // why the result was not stored
}

// enqueueJSON is the transaction operation that adds an item.
type enqueueJSON struct {
	Queue string `json:"queue" api:"required"` // the queue that receives the item
	valueJSON
	Priority *int64  `json:"priority"`          // from 0 (taken first) to 999; the default is 500
	Delay    *string `json:"delay"`             // the delay before the item becomes available, such as 30s
	Key      *string `json:"key" api:"nonnull"` // a de-duplication key; if the queue has it, nothing is added
	Keep     *string `json:"keep"`              // how long the queue keeps the key once the item is due; the default is 5m
}

// ops returns the operations that add the item. position identifies this enqueue among the
// operations of the request's transaction.
func (e *enqueueJSON) ops(r *request, position string) ([]client.Op, error) {
	data, err := e.bytes()
	if err != nil {
		return nil, err
	}
	return e.putOps(r, data, position)
}

func parseDelay(text string) (time.Duration, error) {
	delay, err := usertext.Duration(text)
	if delay > recipes.DelayMax {
		return 0, fmt.Errorf("want at most 34 years, not %q", text)
	}
	return delay, err
}

// options returns the item's priority and key.
func (e *enqueueJSON) options() (options []recipes.PutOption, err error) {
	if e.Priority != nil {
		if err := checkPriority(*e.Priority); err != nil {
			return nil, err
		}
		options = append(options, recipes.Priority(int(*e.Priority)))
	}
	var keep time.Duration
	if e.Keep != nil {
		if keep, err = parseDelay(*e.Keep); err != nil || keep == 0 || e.Key == nil {
			return nil, problem.BadRequest("keep: want a key and a positive duration of at most 34 years, not %q", *e.Keep)
		}
	}
	if e.Key != nil {
		options = append(options, recipes.Key(*e.Key, keep))
	}
	return options, nil
}

func checkPriority(priority int64) error {
	if priority < 0 || priority > 999 {
		return problem.BadRequest("priority: want 0 to 999, not %d", priority)
	}
	return nil
}

// priorityParam returns the priority parameter, or nil if there is none.
func (r *request) priorityParam() (*int64, error) {
	priority, given, err := value(r, priorityParam.name, usertext.Int)
	if !given {
		return nil, err
	}
	return &priority, checkPriority(priority)
}

// putOps returns the operations that add an item with the given data. The first creates the item.
func (e *enqueueJSON) putOps(r *request, data []byte, position string) ([]client.Op, error) {
	path, pathErr := namedPath("queue", layout.QueuesRoot, e.Queue)
	options, err := e.options()
	if err := cmp.Or(pathErr, err); err != nil {
		return nil, err
	}
	var delay time.Duration
	if e.Delay != nil {
		if delay, err = parseDelay(*e.Delay); err != nil {
			return nil, problem.BadRequest("delay: %v", err)
		}
	}
	key := r.Header.Get(keyHeader)
	// Derive the item's key from the request, because a retry with the same idempotency key must
	// build an identical transaction.
	if key != "" && delay > 0 {
		key = fmt.Sprintf("%q %q %s %x", key, r.query.Get(sequenceParam.name), position, sha256.Sum256(data))
	}
	return recipes.NewQueue(nil, path).PutAfterOps(key, delay, data, options...)
}

// queue returns the node path of the queue named in the URL.
func (r *request) queue() (string, error) { return r.named("queue", layout.QueuesRoot) }

func getQueue(r *request) error {
	path, err := r.queue()
	if err != nil {
		return err
	}
	described, err := r.describeQueue(path)
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, described)
}

func (r *request) describeQueue(path string) (q queueJSON, err error) {
	q.Queue = path
	if q.Length, err = recipes.NewQueue(r.client, path).Len(r.ctx); err == nil {
		q.Paused, err = r.isPaused(path)
	}
	return q, err
}

// isPaused reports false to a caller whose grant covers only the queue's items.
func (r *request) isPaused(path string) (bool, error) {
	paused, err := recipes.NewQueue(r.client, path).Paused(r.ctx)
	if errors.Is(err, client.ErrNoAuth) {
		return false, nil
	}
	return paused, err
}

func postItem(r *request) error {
	text := func(p param) *string {
		if !r.query.Has(p.name) {
			return nil
		}
		return new(r.query.Get(p.name))
	}
	priority, err := r.priorityParam()
	if err != nil {
		return err
	}
	e := enqueueJSON{Queue: r.PathValue("name"), Priority: priority, Delay: text(delayParam), Key: text(keyParam), Keep: text(keepParam)}
	ops, err := e.putOps(r, r.body.data, "")
	if err != nil {
		return err
	}
	done, err := r.write(nil, ops, nil)
	switch {
	case err != nil:
		return err
	case done.Results[0].Existed:
		return r.reply(http.StatusOK, duplicateJSON{done.Results[0].Path, true})
	}
	return r.reply(http.StatusCreated, pathJSON{done.Results[0].Path})
}

func postTake(r *request) error {
	path, err := r.queue()
	if err != nil {
		return err
	}
	w, err := r.beginWait()
	if err != nil {
		return err
	}
	defer w.end()
	var item recipes.Item
	replayed, err := r.once(func(commit recipes.CommitFunc) (err error) {
		item, err = recipes.NewQueue(w.client, path).TakeFor(w.ctx, w.waits, commit)
		return w.interrupted(err, recipes.ErrEmpty)
	})
	if replayed {
		item, err = recipes.NewQueue(r.client, path).Claimed(r.ctx, r.zxid)
	}
	switch {
	case errors.Is(err, recipes.ErrEmpty), errors.Is(err, errCompleted):
		return r.replyEmpty(http.StatusNoContent)
	case errors.Is(err, recipes.ErrLost):
		return lostProblem(path, "the claim or the place among the consumers was lost; retry with a new key")
	case err != nil && replayed:
		return r.failAfterCreate(path, r.zxid, err)
	case err != nil:
		return err
	}
	return r.reply(http.StatusOK, r.describeClaimed([]recipes.Item{item})[0])
}

func (r *request) describeClaimed(items []recipes.Item) []itemJSON {
	described, paths := make([]itemJSON, len(items)), make([]string, len(items))
	for i, item := range items {
		id := item.ID()
		paths[i], described[i] = item.Path, itemJSON{
			Path: item.Path, ID: id, Attempt: item.Attempt, Hold: hold{item.Claim, item.Fence}.String(),
			Fence: uint64(item.Fence), Origin: queueitem.QueueOf(id), DueMS: scheduledMS(id),
		}
		described[i].valueJSON, described[i].Attached = r.attach(item.Path, item.Data)
	}
	for i, failures := range r.failuresOf(paths) {
		described[i].Errors = failures
	}
	return described
}

func scheduledMS(id string) int64 {
	if due := queueitem.Due(id); !due.IsZero() {
		return due.UnixMilli()
	}
	return 0
}

// failuresOf returns the errors of the items at paths, by index. It omits those that it cannot read,
// because a claimed item must reach its worker anyway.
func (r *request) failuresOf(paths []string) map[int][]queueitem.Failure {
	var indexes []int
	var reads []client.ReadOp
	for i, path := range paths {
		if queueitem.MayHaveFailures(path) {
			indexes, reads = append(indexes, i), append(reads, client.GetOf(queueitem.FailuresPath(path)))
		}
	}
	if len(reads) == 0 {
		return nil
	}
	var options []client.ReadOption
	if !r.caller.Stale {
		options = append(options, client.AtLevel(client.Session))
	}
	results, _, _ := r.client.MultiRead(r.ctx, reads, options...)
	failures := map[int][]queueitem.Failure{}
	for i, result := range results {
		failures[indexes[i]] = queueitem.ParseFailures(result.Data)
	}
	return failures
}

// ackOp returns the operation that removes the item that the request holds.
func (r *request) ackOp() (client.Op, error) {
	if r.hold == (hold{}) {
		return client.Op{}, problem.BadRequest("pass the item's hold in the header %s", holdHeader)
	}
	path, err := r.queue()
	if err != nil {
		return client.Op{}, err
	}
	return recipes.NewQueue(r.client, path).AckOp(r.hold.path)
}
