package gateway

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

// The gateway only computes a member's share of a [recipes.Partitioner]. It keeps no state, so any
// server can answer any request. The member owns each partition by acquiring an ordinary lock.

const (
	partitionsPath = "/v1/partitions/{name}"
	memberTicket   = "member" // a ticket's name; its fence identifies the node
)

var partitionRoutes = []route{
	{
		method: "POST", path: partitionsPath + "/join", summary: "add a member for the session; after 204, its name was in use, so ask again", session: true,
		params: []param{waitParam, {ticketParam.name, "has no effect: each request asks for a new ticket", openapi.Enum(newTicket)}},
		id:     "joinPartitions", answer: postJoin, guards: []string{keyHeader}, body: "the member", accepts: memberJSON{}, waitMayVary: true,
		returns: []response{{http.StatusOK, mediaJSON, contenderJSON{}}, noContent},
	},
	{
		method: "DELETE", path: partitionsPath + "/join", summary: "remove a member; it keeps its locks until it releases them", session: true,
		id: "leavePartitions", answer: deleteJoin, params: []param{leaveParam}, guards: []string{keyHeader},
		returns: []response{noContent},
	},
	{
		method: "POST", path: partitionsPath + "/assignment", summary: "wait until the partitions that a member should lock differ from known",
		id: "awaitAssignment", answer: postAssignment, params: []param{waitParam}, body: "the member", accepts: memberJSON{},
		returns: []response{{http.StatusOK, mediaJSON, assignmentJSON{}}},
	},
}

// memberJSON describes a member of a partitioner.
type memberJSON struct {
	Member     string   `json:"member" api:"required"`     // a name that is unique among the members
	Partitions []string `json:"partitions" api:"required"` // all partitions; every member should list the same
	Known      []string `json:"known"`                     // the partitions of the member's previous assignment
}

// assignmentJSON lists what a member should own.
type assignmentJSON struct {
	Partitions []string `json:"partitions"` // sorted; a new one appears once its previous owner has released it
	Locks      []string `json:"locks"`      // the path of each one's lock
}

func (r *request) partitioner() (string, error) { return r.named("partitioner", layout.PartitionsRoot) }

// member returns the partitioner's path and the request body.
func (r *request) member() (path string, body memberJSON, err error) {
	path, err = r.partitioner()
	if err = cmp.Or(err, r.readJSON(&body)); err == nil && (body.Member == "" || body.Partitions == nil) {
		err = problem.BadRequest("the body needs a member's name and the list of partitions")
	}
	return path, body, err
}

func postJoin(r *request) error {
	path, body, err := r.member()
	if err != nil {
		return err
	}
	w, err := r.beginWait()
	if err != nil {
		return err
	}
	defer w.end()
	op, node, err := recipes.NewPartitioner(r.client, path, body.Partitions).JoinOp(body.Member)
	if err != nil {
		return err
	}
	made, err := r.writeOne(op)
	if err == nil {
		h := hold{node, made.Stat.Czxid}
		return r.reply(http.StatusOK, contenderJSON{memberTicket + "@" + h.fence.String(), h.String(), uint64(h.fence)})
	} else if !errors.Is(err, client.ErrNodeExists) {
		return err
	}
	// The idempotency key now stands for that rejection, so the next attempt needs a new request.
	if w.waits {
		watches := make([]*client.Watch, 1)
		_, inUse, err := w.client.Exists(r.ctx, node, client.WithWatch(&watches[0]))
		if err != nil {
			return w.interrupted(err, err)
		}
		defer watches[0].Close()
		if inUse {
			awaitAny(w.ctx, watches)
		}
	}
	return r.replyEmpty(http.StatusNoContent)
}

func deleteJoin(r *request) error {
	path, err := r.partitioner()
	if err != nil {
		return err
	}
	name, fence := r.parseTicket()
	if fence == 0 || name != memberTicket {
		return problem.BadRequest("ticket: want one that a POST returned, such as member@0x1f")
	}
	// A session may always remove its own node, even if its user has since lost the permission.
	switch found, err := r.discard(path, fence); {
	case err != nil:
		return err
	case !found:
		return &problem.Problem{Status: http.StatusNotFound, Code: "NotHeld", Path: path, Detail: "this session has no such member in " + path}
	}
	return r.replyEmpty(http.StatusNoContent)
}

func postAssignment(r *request) error {
	path, body, err := r.member()
	if err != nil {
		return err
	}
	w, err := r.beginWait()
	if err != nil {
		return err
	}
	defer w.end()
	over := w.ctx.Done()
	if !w.waits {
		now := make(chan struct{})
		close(now)
		over = now
	}
	p := recipes.NewPartitioner(w.client, path, body.Partitions)
	names, err := p.Assigned(r.ctx, over, body.Member, body.Known)
	if err != nil {
		return w.interrupted(err, err)
	}
	answer := assignmentJSON{append([]string{}, names...), make([]string, len(names))}
	for i, name := range names {
		answer.Locks[i] = p.LockPath(name)
	}
	return r.reply(http.StatusOK, answer)
}
