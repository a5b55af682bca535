package recipes

import (
	"context"
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// counterParts splits a batch into additions and subtractions, each with its sum. The updates in
// one part all move the counter in the same direction. If the value after the whole part is in
// range, so is the value after each of its updates.
type counterParts [2]struct {
	updates []*counterUpdate
	sum     int64
}

// add appends u to the part that matches its sign. It returns false if that part's sum would
// overflow.
func (p *counterParts) add(u *counterUpdate) bool {
	part := &p[0]
	if u.delta < 0 {
		part = &p[1]
	}
	sum, err := addChecked(part.sum, u.delta)
	if err != nil {
		return false
	}
	part.sum, part.updates = sum, append(part.updates, u)
	return true
}

// increment applies a batch with server-side increments. It reports false, having written nothing,
// if compare-and-set is required: the batch contains other kinds of update, a part would overflow,
// or the node does not hold a number.
func (n *Counter) increment(ctx context.Context, batch []*counterUpdate) (done bool, err error) {
	var parts counterParts
	for _, u := range batch {
		if u.ctx.Err() != nil {
			u.err = contextError(u.ctx)
		} else if !u.adds || !parts.add(u) {
			return false, nil
		}
	}
	var ops []client.Op
	for _, p := range parts {
		if len(p.updates) > 0 {
			ops = append(ops, client.IncrOp(n.node.path, p.sum, client.OrCreate(client.Parents())))
		}
	}
	if len(ops) == 0 {
		return true, nil
	}
	r, err := n.node.c.Txn(ctx, client.If(client.AbsentOp(n.turns)).Then(ops...))
	if err == nil && !r.Held {
		if err = awaitLine(ctx, n.node.c, n.turns); err == nil {
			r, err = n.node.c.Txn(ctx, client.If().Then(ops...))
		}
	}
	switch {
	case errors.Is(err, client.ErrNotNumber), errors.Is(err, client.ErrOverflow):
		n.known = false
		return false, nil
	case err != nil:
		return false, err
	}
	results := r.Results
	for _, p := range parts {
		if len(p.updates) == 0 {
			continue
		}
		number := results[0].Count - p.sum
		for _, u := range p.updates {
			number += u.delta
			u.result, u.err = number, nil
		}
		n.seen = content{data: formatNumber(number), mzxid: results[0].Stat.Mzxid, czxid: results[0].Stat.Czxid}
		results = results[1:]
	}
	n.known = true
	return true, nil
}

// awaitLine waits up to [counterTurnMax] for every queued process to take its turn. Queued
// processes use compare-and-set and would starve under continuous increments.
func awaitLine(ctx context.Context, c *client.Client, line string) error {
	queued, err := sampleLine(ctx, c, line, "", local)
	if err != nil || queued.last() == "" {
		return err
	}
	var w *client.Watch
	_, there, err := c.Exists(ctx, nodepath.Join(line, queued.last()), local, client.WithWatch(&w))
	if err != nil {
		return err
	}
	defer w.Close()
	if !there {
		return nil
	}
	late := time.NewTimer(counterTurnMax)
	defer late.Stop()
	select {
	case _, fired := <-w.C():
		if !fired {
			return w.Err()
		}
	case <-late.C:
	}
	return nil
}
