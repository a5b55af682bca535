package gateway

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/layout"
	"github.com/coxswain-io/coxswain/internal/usertext"
	"github.com/coxswain-io/coxswain/recipes"
)

const queuePath = "/v1/queues/{name}"

var queueRoutes = []route{
	{
		method: "GET", path: queuePath, summary: "count a queue's items, including claimed ones",
		id: "getQueue", answer: getQueue, params: []param{staleParam},
		returns: []response{{http.StatusOK, mediaJSON, queueJSON{}}},
	},
	{
		method: "POST", path: queuePath, summary: "add an item", body: "the item's data",
		params: []param{{"priority", "from 0 (taken first) to 999; the default is 500", integerSchema}},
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
		method: "POST", path: queuePath + "/release", summary: "return the claimed item to the queue",
		id: "releaseItem", answer: postRelease, guards: writeGuards,
		returns: []response{noContent},
	},
}

type queueJSON struct {
	Queue  string `json:"queue"`
	Length int64  `json:"length"`
}

// itemJSON is a claimed item.
type itemJSON struct {
	Path string `json:"path"`
	valueJSON
	Attempt int64  `json:"attempt"` // from 1
	Hold    string `json:"hold"`    // for holdHeader
	Fence   uint64 `json:"fence"`
}

type ackJSON struct {
	Then []operationJSON `json:"then"`
}

// enqueueJSON is the transaction operation that adds an item.
type enqueueJSON struct {
	Queue string `json:"queue" api:"required"`
	valueJSON
	Priority *int64 `json:"priority"`
}

// putOp returns the operation that adds an item to the named queue.
func putOp(name string, data []byte, priority *int64) (client.Op, error) {
	path, err := namedPath("queue", layout.QueuesRoot, name)
	var options []recipes.PutOption
	switch {
	case err != nil:
		return client.Op{}, err
	case priority == nil:
	case *priority < 0 || *priority > 999:
		return client.Op{}, badRequest("priority: want 0 to 999, not %d", *priority)
	default:
		options = append(options, recipes.Priority(int(*priority)))
	}
	return recipes.NewQueue(nil, path).PutOp(data, options...), nil
}

// queue returns the path of the queue that the URL names.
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
	op, err := putOp(r.PathValue("name"), r.body.data, priority)
	if err != nil {
		return err
	}
	result, err := r.writeOne(op)
	if err != nil {
		return err
	}
	return r.reply(http.StatusCreated, pathJSON{result.Path})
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
	case err != nil:
		return err
	}
	return r.reply(http.StatusOK, itemJSON{item.Path, newValue(item.Data), item.Attempt, hold{item.Claim, item.Fence}.String(), uint64(item.Fence)})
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

func postRelease(r *request) error {
	if _, err := r.ackOp(); err != nil {
		return err
	}
	if _, err := r.writeOne(client.DeleteOp(r.hold.path)); err != nil {
		return err
	}
	return r.replyEmpty(http.StatusNoContent)
}
