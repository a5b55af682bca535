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
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

const queuePath = "/v1/queues/{name}"

var delayParam = param{"delay", "delay before the item becomes available, such as 30s", stringSchema}

var queueRoutes = []route{
	{
		method: "GET", path: queuePath, summary: "count a queue's items, including claimed and delayed ones",
		id: "getQueue", answer: getQueue, params: []param{staleParam},
		returns: []response{{http.StatusOK, mediaJSON, queueJSON{}}},
	},
	{
		method: "POST", path: queuePath, summary: "add an item", body: "the item's data",
		params: []param{{"priority", "from 0 (taken first) to 999; the default is 500", integerSchema}, delayParam},
		id:     "putItem", answer: postItem, guards: writeGuards,
		returns: []response{{http.StatusCreated, mediaJSON, pathJSON{}}},
	},
	{
		method: "POST", path: queuePath + "/take", summary: "claim the next item for the session; 204 if there is none", session: true,
		id: "takeItem", waitMayVary: true, answer: postTake, params: []param{waitParam}, guards: []string{keyHeader},
		returns: []response{{http.StatusOK, mediaJSON, itemJSON{}}, noContent},
	},
	{
		method: "POST", path: queuePath + "/ack", summary: "remove the claimed item and apply operations, atomically",
		body: `{"then": operations}`, accepts: ackJSON{}, optional: true,
		id: "ackItem", answer: postAck, guards: writeGuards,
		returns: []response{{http.StatusOK, mediaJSON, transactionResultJSON{}}},
	},
	{
		method: "POST", path: queuePath + "/release", summary: "return the claimed item to the queue, or move it to another",
		id: "releaseItem", answer: postRelease, params: []param{delayParam, refundParam, moveParam}, guards: writeGuards,
		returns: []response{noContent, {http.StatusOK, mediaJSON, pathJSON{}}},
	},
}

type queueJSON struct {
	Queue  string `json:"queue"`
	Length int64  `json:"length"`
}

// itemJSON is a claimed item.
type itemJSON struct {
	Path string `json:"path"`
	ID   string `json:"id"` // the item's original path, which stays the same when a delayed release changes Path
	valueJSON
	Attempt int64  `json:"attempt"` // starts at 1
	Hold    string `json:"hold"`    // value for the Coxswain-Hold header
	Fence   uint64 `json:"fence"`
}

type ackJSON struct {
	Then []operationJSON `json:"then"`
}

// enqueueJSON is the transaction operation that adds an item.
type enqueueJSON struct {
	Queue string `json:"queue" api:"required"`
	valueJSON
	Priority *int64  `json:"priority"`
	Delay    *string `json:"delay"`
}

// ops returns the operations that add the item. position identifies this enqueue among the
// operations of the request's transaction.
func (e *enqueueJSON) ops(r *request, position string) ([]client.Op, error) {
	data, err := e.bytes()
	if err != nil {
		return nil, err
	}
	var delay time.Duration
	if e.Delay != nil {
		if delay, err = parseDelay(*e.Delay); err != nil {
			return nil, badRequest("delay: %v", err)
		}
	}
	return r.putOps(e.Queue, data, e.Priority, delay, position)
}

func parseDelay(text string) (time.Duration, error) {
	delay, err := usertext.Duration(text)
	if delay > recipes.DelayMax {
		return 0, fmt.Errorf("want at most 34 years, not %q", text)
	}
	return delay, err
}

// putOps returns the operations that add an item to the named queue. The first creates the item.
func (r *request) putOps(name string, data []byte, priority *int64, delay time.Duration, position string) ([]client.Op, error) {
	path, err := namedPath("queue", layout.QueuesRoot, name)
	var options []recipes.PutOption
	switch {
	case err != nil:
		return nil, err
	case priority == nil:
	case *priority < 0 || *priority > 999:
		return nil, badRequest("priority: want 0 to 999, not %d", *priority)
	default:
		options = append(options, recipes.Priority(int(*priority)))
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
	if err := cmp.Or(r.queryLevel(), err); err != nil {
		return err
	}
	n, err := recipes.NewQueue(r.client, path).Len(r.ctx)
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, queueJSON{path, n})
}

func postItem(r *request) error {
	var priority *int64
	if p, given, err := value(r, "priority", usertext.Int); err != nil {
		return err
	} else if given {
		priority = &p
	}
	delay, _, err := value(r, delayParam.name, parseDelay)
	if err != nil {
		return err
	}
	ops, err := r.putOps(r.PathValue("name"), r.body.data, priority, delay, "")
	if err != nil {
		return err
	}
	done, err := r.write(nil, ops, nil)
	if err != nil {
		return err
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
	return r.reply(http.StatusOK, itemJSON{item.Path, item.ID(), newValue(item.Data), item.Attempt, hold{item.Claim, item.Fence}.String(), uint64(item.Fence)})
}

// ackOp returns the operation that removes the item that the request holds.
func (r *request) ackOp() (client.Op, error) {
	if r.hold == (hold{}) {
		return client.Op{}, badRequest("pass the item's hold in the header %s", holdHeader)
	}
	path, err := r.queue()
	if err != nil {
		return client.Op{}, err
	}
	return recipes.NewQueue(r.client, path).AckOp(r.hold.path)
}

func postAck(r *request) error {
	remove, err := r.ackOp()
	if err != nil {
		return err
	}
	var body ackJSON
	if err := r.readJSON(&body); err != nil {
		return err
	}
	return r.runTransaction(&transactionJSON{Then: body.Then}, remove)
}
