package recipes

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
)

// An Exchange acknowledges a worker's finished items and claims items for its free slots, normally
// in one write. [Queue.Consume] makes them by itself.
//
// Unstable: not for applications; it may change in any release.
type Exchange struct {
	Ack  []Item // at most 256; only Claim and Fence are used
	Take int    // the most items to claim
	Wait bool   // block until an item is ready; Ack must then be empty

	// MaxAttempts is that of [WorkerOptions]. It decides which items may have crashed a worker, and
	// are therefore claimed alone.
	MaxAttempts int
}

// ExchangeFor makes an exchange on behalf of another session; see [Queue.TakeFor]. At most one of
// its calls of commit succeeds. It may claim fewer items than are ready, and they share one fence.
//
// ackErrs has an element for each of e.Ack: nil, a wrapped [ErrLost], or an error from commit. A
// rejected acknowledgment affects neither the others nor the claims. err concerns only the claims.
//
// Unstable: not for applications; it may change in any release.
func (q *Queue) ExchangeFor(ctx context.Context, e Exchange, commit CommitFunc) (taken []Item, ackErrs []error, err error) {
	var claims []node
	for _, item := range e.Ack {
		claims = append(claims, node{path: item.Claim, czxid: item.Fence})
		err = errors.Join(err, q.checkClaim("ack", item.Claim))
	}
	if len(claims) > queueitem.AcksMax || e.Take < 0 || e.Wait && len(claims) > 0 {
		err = &Error{Op: "take", Path: q.path, Err: client.ErrBadArguments, Detail: "invalid exchange"}
	}
	if err != nil {
		return nil, slices.Repeat([]error{err}, len(claims)), err
	}
	t := q.newTaker(e.Take, queueitem.Policy{MaxAttempts: int64(e.MaxAttempts)})
	t.proxy, t.acks = commit, newAckBatch(claims)
	t.look = queueitem.LookOf(ctx)
	var jobs []*Delivery
	switch {
	case e.Take == 0:
	case e.Wait:
		jobs, err = t.takeOrWait(ctx)
	default:
		jobs, err = t.takeNow(ctx, len(claims) == 0)
	}
	t.acks.flush(ctx, commit)
	var forgetting sync.WaitGroup
	for i, claim := range claims {
		if item := nodepath.Parent(claim.path); t.acks.errs[i] == nil && queueitem.MayHaveFailures(item) {
			forgetting.Go(func() { queueitem.ForgetFailures(ctx, q.c, item) })
		}
	}
	forgetting.Wait()
	for _, d := range jobs {
		taken = append(taken, Item{Path: d.item.path, Claim: d.Path(), Fence: d.Fence(), Data: d.data, Attempt: d.attempt})
	}
	return taken, t.acks.errs, err
}

func (q *Queue) newTaker(count int, policy queueitem.Policy) *taker {
	return &taker{Queue: q, count: min(count, queueitem.TakesMax), policy: policy.WithDefaults()}
}

// takeNow claims items without waiting. Unless sync is set, it may miss the latest ones.
func (t *taker) takeNow(ctx context.Context, sync bool) ([]*Delivery, error) {
	if sync {
		if err := t.c.Sync(ctx); err != nil {
			return nil, failed("take", t.path, err)
		}
	}
	jobs, err := t.take(withSharedGrace(ctx))
	return jobs, failedWaiting(t.c, "take", t.path, err)
}

// An ackBatch holds acknowledgments that go into the next transaction that succeeds.
type ackBatch struct {
	claims  []node
	errs    []error // the outcomes, by index in claims
	pending []int   // the indexes that have no outcome yet
}

func newAckBatch(claims []node) *ackBatch {
	b := &ackBatch{claims: claims, errs: make([]error, len(claims)), pending: make([]int, len(claims))}
	for i := range b.pending {
		b.pending[i] = i
	}
	return b
}

// hasPending reports whether an acknowledgment has no outcome yet. b may be nil.
func (b *ackBatch) hasPending() bool { return b != nil && len(b.pending) > 0 }

// commitWith applies the pending acknowledgments and ops, and returns the results of ops. If the
// service rejects an acknowledgment, it records that and tries again without it. b may be nil.
func (b *ackBatch) commitWith(ctx context.Context, commit CommitFunc, ops []client.Op) ([]client.Result, error) {
	const opsPerAck = 2
	for b.hasPending() {
		all := make([]client.Op, 0, opsPerAck*len(b.pending)+len(ops))
		for _, i := range b.pending {
			all = append(all, b.claims[i].checkOp(), client.DeleteTreeOp(nodepath.Parent(b.claims[i].path)))
		}
		own := len(all)
		results, err := commit(ctx, append(all, ops...)...)
		if err == nil {
			b.pending = nil
			return results[own:], nil
		}
		rejected, ok := err.(*client.Error)
		if !ok || rejected.Index >= own || !isConflict(err) && !errors.Is(err, client.ErrNoAuth) {
			return nil, err
		}
		at := rejected.Index / opsPerAck
		rejected.Index = 0
		if isConflict(err) {
			err = &Error{Op: "ack", Path: b.claims[b.pending[at]].path, Err: ErrLost, Detail: "nothing was written"}
		}
		b.errs[b.pending[at]] = err
		b.pending = slices.Delete(b.pending, at, at+1)
	}
	if len(ops) == 0 {
		return nil, nil
	}
	return commit(ctx, ops...)
}

// flush applies the acknowledgments that no claim has carried, and gives each an outcome.
func (b *ackBatch) flush(ctx context.Context, commit CommitFunc) {
	_, err := b.commitWith(ctx, commit, nil)
	for _, i := range b.pending {
		b.errs[i] = err
	}
	b.pending = nil
}
