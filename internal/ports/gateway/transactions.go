package gateway

import (
	"errors"
	"fmt"
	"net/http"
	"sort"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
	"github.com/coxswain-io/coxswain/internal/frontend/nodejson"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/wire"
)

var transactionRoutes = []route{{
	method: "POST", path: "/v1/transactions", summary: "apply several operations atomically",
	body: `{"if": conditions, "then": operations, "else": operations}`,
	id:   "transact", answer: postTransaction, bundles: true, guards: writeGuards, accepts: transactionJSON{},
	returns: []response{{http.StatusOK, mediaJSON, transactionResultJSON{}}},
}}

// transactionJSON applies Then if all conditions in If hold, and Else otherwise. A condition is a
// check or absent operation.
type transactionJSON struct {
	If   []operationJSON `json:"if"`   // conditions, each a `check` or `absent` operation
	Then []operationJSON `json:"then"` // the operations to apply if all conditions hold
	Else []operationJSON `json:"else"` // the operations to apply otherwise
}

// operationJSON is one operation: one of its fields is set.
type operationJSON struct {
	Create  *createJSON  `json:"create"`  // create a node
	Set     *setJSON     `json:"set"`     // replace a node's value
	Put     *putJSON     `json:"put"`     // create a node if it is absent, and set its value, which counts twice toward the size limit
	Delete  *deleteJSON  `json:"delete"`  // delete a node
	Check   *guardJSON   `json:"check"`   // require that the node exists and satisfies the guards
	Absent  *pathJSON    `json:"absent"`  // require that there is no such node
	Get     *pathJSON    `json:"get"`     // read a node
	Incr    *incrJSON    `json:"incr"`    // add to the number in a node, which is created if absent
	Enqueue *enqueueJSON `json:"enqueue"` // add an item to a queue
}

type pathJSON struct {
	Path string `json:"path" api:"required"` // the node's path
}

// guardJSON is a node path with optional preconditions.
type guardJSON struct {
	pathJSON
	Version *int64 `json:"version" api:"guard"` // only if the data has this version
	Czxid   string `json:"czxid" api:"guard"`   // only if this transaction created the node
	Mzxid   string `json:"mzxid" api:"guard"`   // only if this transaction last set the data
}

type createJSON struct {
	pathJSON
	valueJSON
	Kind       string `json:"kind"`       // `persistent` (default), `ephemeral`, `container` or `ttl`
	TTL        string `json:"ttl"`        // a TTL node's lifetime after its last write, such as 10m
	Sequential bool   `json:"sequential"` // append a sequence number to the name
	Parents    bool   `json:"parents"`    // create missing parents
	IfAbsent   bool   `json:"if_absent"`  // succeed without effect if the node exists
}

type setJSON struct {
	guardJSON
	valueJSON
}

type putJSON struct {
	pathJSON
	valueJSON
	Parents bool `json:"parents"` // create missing parents
}

// ops passes the value to both operations, so that no watcher sees a new node without it.
func (p *putJSON) ops() ([]client.Op, error) {
	options := []client.CreateOption{client.IfAbsent()}
	if p.Parents {
		options = append(options, client.Parents())
	}
	data, err := p.bytes()
	return []client.Op{client.CreateOp(p.Path, data, options...), client.SetOp(p.Path, data)}, err
}

// incrJSON adds to the number in a node, and creates it and its parents if it is absent.
type incrJSON struct {
	pathJSON
	By *int64 `json:"by"` // the amount to add; the default is 1
}

type deleteJSON struct {
	guardJSON
	Recursive bool `json:"recursive"` // delete the whole subtree
}

// guards returns the guards of an operation.
func (g *guardJSON) guards() (guards []client.WriteOption, err error) {
	if g.Version != nil {
		guards = append(guards, client.IfVersion(*g.Version))
	}
	for _, z := range []struct {
		name, text string
		guard      func(client.Zxid) client.WriteOption
	}{{"czxid", g.Czxid, client.IfCzxid}, {"mzxid", g.Mzxid, client.IfMzxid}} {
		if z.text == "" {
			continue
		}
		zxid, err := usertext.Uint(z.text)
		if err != nil {
			return nil, problem.BadRequest("%s: %v", z.name, err)
		}
		guards = append(guards, z.guard(client.Zxid(zxid)))
	}
	return guards, nil
}

// ops converts o to client operations. There is exactly one, except for a put and an enqueue with a
// delay.
func (o *operationJSON) ops(r *request, position string) ([]client.Op, error) {
	fields := 0
	for _, set := range []bool{o.Create != nil, o.Set != nil, o.Put != nil, o.Delete != nil, o.Check != nil, o.Absent != nil, o.Get != nil, o.Incr != nil, o.Enqueue != nil} {
		if set {
			fields++
		}
	}
	switch {
	case fields != 1:
		return nil, problem.BadRequest("an operation is one of create, set, put, delete, check, absent, get, incr and enqueue")
	case o.Put != nil:
		return o.Put.ops()
	case o.Enqueue != nil:
		return o.Enqueue.ops(r, position)
	}
	op, err := o.nodeOp(r)
	return []client.Op{op}, err
}

// nodeOp converts o, which must not be a put or an enqueue, to a client operation.
func (o *operationJSON) nodeOp(r *request) (op client.Op, err error) {
	var guards []client.WriteOption
	var data []byte
	switch {
	case o.Create != nil:
		options, err := r.kindOptions(o.Create)
		if err == nil {
			data, err = o.Create.bytes()
		}
		return client.CreateOp(o.Create.Path, data, options...), err
	case o.Set != nil:
		if guards, err = o.Set.guards(); err == nil {
			data, err = o.Set.bytes()
		}
		return client.SetOp(o.Set.Path, data, guards...), err
	case o.Delete != nil:
		guards, err = o.Delete.guards()
		if o.Delete.Recursive {
			return client.DeleteTreeOp(o.Delete.Path, guards...), err
		}
		return client.DeleteOp(o.Delete.Path, guards...), err
	case o.Check != nil:
		guards, err = o.Check.guards()
		return client.CheckOp(o.Check.Path, guards...), err
	case o.Absent != nil:
		return client.AbsentOp(o.Absent.Path), nil
	case o.Incr != nil:
		by := int64(1)
		if o.Incr.By != nil {
			by = *o.Incr.By
		}
		return client.IncrOp(o.Incr.Path, by, client.OrCreate(client.Parents())), nil
	}
	return client.GetOp(o.Get.Path), nil
}

// resultJSON is the outcome of one operation.
type resultJSON struct {
	nodeJSON
	Existed *bool  `json:"existed,omitempty"` // set for get, put, create with if_absent, and enqueue with a key
	Deleted int64  `json:"deleted,omitempty"` // number of nodes removed by a recursive delete
	Sum     *int64 `json:"sum,omitempty"`     // the new value after incr
}

type transactionResultJSON struct {
	Held    bool         `json:"held"`             // all conditions held
	Failed  *int         `json:"failed,omitempty"` // index of the first condition that failed
	Results []resultJSON `json:"results"`          // one result per operation
}

func postTransaction(r *request) error {
	var t transactionJSON
	if err := r.readJSON(&t); err != nil {
		return err
	}
	answer, err := r.runTransaction(&t, r.write)
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, answer)
}

// runTransaction applies t through write. That may append operations to the then branch, whose results
// are not reported.
func (r *request) runTransaction(
	t *transactionJSON, write func(conditions, then, other []client.Op) (client.TxnResult, error),
) (answer transactionResultJSON, _ error) {
	var parts [3][]client.Op
	var starts [3][]int // for each of the request's operations, the index in parts at which it starts
	read := 0           // total size of the values read, in bytes
	for i, part := range [3][]operationJSON{t.If, t.Then, t.Else} {
		parts[i] = make([]client.Op, 0, len(part))
		for at := range part {
			ops, err := part[at].ops(r, fmt.Sprint(i, at))
			if p, ok := err.(*problem.Problem); ok {
				p.Branch, p.Operation = [3]string{"if", "then", "else"}[i], &at
			}
			if err != nil {
				return answer, err
			}
			starts[i] = append(starts[i], len(parts[i]))
			parts[i] = append(parts[i], ops...)
			if get := part[at].Get; get != nil && r.bundled {
				return answer, sendAlone("the transaction reads values")
			} else if get != nil {
				read += r.shared.Peer().ValueBytes(r.absolute(get.Path))
			}
		}
	}
	if err := r.expect(min(read, wire.DataMax)); err != nil {
		return answer, err
	}
	r.parted = true
	done, err := write(parts[0], parts[1], parts[2])
	if e, ok := errors.AsType[*client.Error](err); ok && e.Index > 0 {
		// Convert the index of the failed client operation to that of the request's operation. They
		// can differ, because a put or an enqueue expands to several client operations.
		branch := 1
		if e.Branch == client.BranchIf {
			branch = 0
		} else if e.Branch == client.BranchElse {
			branch = 2
		}
		e.Index = sort.SearchInts(append(starts[branch], len(parts[branch])), e.Index+1) - 1
	}
	if err != nil {
		return answer, err
	}
	answer = transactionResultJSON{Held: done.Held, Results: make([]resultJSON, 0, len(done.Results))}
	operations, indexes := t.Then, starts[1]
	if !done.Held {
		operations, indexes, answer.Failed = t.Else, starts[2], &done.Failed
		if check := t.If[done.Failed].Check; check != nil && len(t.Else) == 0 && r.mayOmitNamespace() {
			if err := namespace.CheckCondition(r.ctx, r.client, check.Path); err != nil {
				return answer, err
			}
		}
	}
	for i, asked := range operations {
		result := done.Results[indexes[i]]
		one := resultJSON{nodeJSON: nodeJSON{Path: result.Path}}
		if asked.Incr != nil {
			one.Sum = &result.Count
		} else {
			one.Deleted = result.Count
		}
		if asked.Put != nil {
			one.Existed, one.Stat = &result.Existed, nodejson.NewStat(done.Results[indexes[i]+1].Stat)
		}
		if asked.Get != nil || asked.Create != nil && asked.Create.IfAbsent || asked.Enqueue != nil && asked.Enqueue.Key != nil {
			one.Existed = &result.Existed
		}
		if asked.Create != nil || asked.Set != nil || asked.Incr != nil || asked.Get != nil && result.Existed {
			one.Stat = nodejson.NewStat(result.Stat)
		}
		if asked.Get != nil && result.Existed {
			if err := one.setValue(result.Data, ""); err != nil {
				return answer, err
			}
		}
		answer.Results = append(answer.Results, one)
	}
	return answer, nil
}
