package client

import (
	"context"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A Txn is a conditional transaction. It applies the Then branch if all conditions hold, and the
// Else branch otherwise.
//
//	client.If(client.AbsentOp("/leader")).
//		Then(client.CreateOp("/leader", me, client.Ephemeral())).
//		Else(client.GetOp("/leader"))
//
// A Txn is immutable; its methods return modified copies.
type Txn struct {
	conditions, then, otherwise []Op
}

// If returns a transaction with the given conditions, each a [CheckOp] or [AbsentOp]. With no
// conditions, the Then branch is applied.
func If(conditions ...Op) Txn { return Txn{conditions: slices.Clone(conditions)} }

// Then returns t with ops appended to the branch taken when all conditions hold.
func (t Txn) Then(ops ...Op) Txn {
	t.then = slices.Concat(t.then, ops)
	return t
}

// Else returns t with ops appended to the branch taken when any condition is false.
func (t Txn) Else(ops ...Op) Txn {
	t.otherwise = slices.Concat(t.otherwise, ops)
	return t
}

// A TxnResult is the result of an applied [Txn].
type TxnResult struct {
	Held    bool     // all conditions held, so the Then branch was applied
	Failed  int      // index of the first false condition, or -1
	Results []Result // one per operation in the applied branch
	Zxid    Zxid     // this transaction, or the preceding transaction for a no-op
}

// A Branch identifies the part of a [Txn] that caused an [Error].
type Branch string

// The parts of a transaction.
const (
	BranchIf   Branch = "if"
	BranchThen Branch = "then"
	BranchElse Branch = "else"
)

// Txn atomically evaluates t's conditions and applies the selected branch. Each operation sees the
// effects of its predecessors. A false condition is not an error; see [TxnResult].
//
// If an operation fails, nothing is applied and the [*Error] contains its Branch and Index. Txn can
// also fail with [ErrTooMany] (counting conditions and both branches), [ErrTooLarge], or
// [ErrBadArguments] for a condition other than CheckOp or AbsentOp. See [Client.Create] for write
// semantics.
func (c *Client) Txn(ctx context.Context, t Txn) (TxnResult, error) {
	const name = "transaction"
	r, err := c.txnRequest(&t)
	if err != nil {
		return TxnResult{}, err
	}
	if n := len(t.conditions) + len(t.then) + len(t.otherwise); n > wire.OpsMax {
		return TxnResult{}, tooManyOps(name, n)
	}
	cl := c.newCall(r)
	failure := c.do(ctx, cl, name, "")
	if failure != nil {
		storeZxid(cl, failure, slices.Concat(t.conditions, t.then, t.otherwise))
		return TxnResult{}, t.explain(failure)
	}
	result := TxnResult{Zxid: cl.Zxid}
	held, failed, broken := wire.DecodeTxn(cl.Result, func(r znode.Result) { result.Results = append(result.Results, c.result(&r)) })
	branch := t.otherwise
	result.Held, result.Failed = held, failed
	if held {
		branch, result.Failed = t.then, -1
	}
	if broken == nil && !held && failed >= len(t.conditions) {
		broken = fmt.Errorf("condition %d of %d does not hold", failed, len(t.conditions))
	}
	if broken == nil {
		storeZxid(cl, nil, t.conditions)
		storeZxid(cl, nil, branch)
		broken = storeExisted(branch, result.Results)
	}
	if err := c.decoded(cl, name, "", broken); err != nil {
		return TxnResult{}, err
	}
	return result, nil
}

// txnRequest validates t and builds its request. It stops at the first error.
func (c *Client) txnRequest(t *Txn) (*wire.Request, error) {
	r := &wire.Request{Kind: wire.Txn}
	for _, part := range [...]struct {
		branch Branch
		ops    []Op
		plain  *[]znode.Op
	}{{BranchIf, t.conditions, &r.If}, {BranchThen, t.then, &r.Ops}, {BranchElse, t.otherwise, &r.Else}} {
		var err *Error
		if *part.plain, err = c.checkOps(part.ops); err != nil {
			err.Branch = part.branch
			return nil, err
		}
	}
	for i, op := range t.conditions {
		if op.op.Kind != znode.OpCheck {
			kind := op.op.Kind.String()
			return nil, &Error{
				Code: wire.CodeBadArguments, Op: kind, Path: nodepath.Printable(op.op.Path), Index: i, Branch: BranchIf, multi: true,
				Detail: "a condition must be a CheckOp or an AbsentOp, not a " + kind,
			}
		}
	}
	return r, nil
}

// explain is like explainMulti for a conditional transaction, where the service's operation index
// runs across all three branches.
func (t *Txn) explain(err error) error {
	refused, ok := err.(*serviceError)
	if !ok || refused.failure.Path == "" {
		return explainMulti(err, nil)
	}
	i := refused.failure.Index
	for _, part := range [...]struct {
		branch Branch
		ops    []Op
	}{{BranchIf, t.conditions}, {BranchThen, t.then}, {BranchElse, t.otherwise}} {
		if i < len(part.ops) {
			e := refused.ofOp(&part.ops[i].op)
			e.Index, e.Branch = i, part.branch
			return e
		}
		i -= len(part.ops)
	}
	return explainMulti(err, nil)
}
