package recipes

import (
	"context"
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// counterTurnMax is how long a process waits in a [Counter]'s queue before assuming that its
// predecessor is stuck and writing out of turn. It allows for 16 queued processes, even on a
// slow disk.
const counterTurnMax = time.Second

// A counterTurn is a process's position in a counter's wait queue. The queue provides fairness and
// is not needed for correctness.
type counterTurn struct {
	taken     bool       // await has been called for this write
	contender *contender // nil unless currently queued
}

// conditions returns extra conditions and operations for a write. A process that has not queued may
// write only if the wait queue does not exist, so that it cannot overtake queued processes. A
// queued process deletes its queue node in the same transaction as its write. A process that has
// tried to queue but has no queue node writes with no extra condition.
func (t *counterTurn) conditions(line string) (others, then []client.Op) {
	switch {
	case t.contender != nil:
		return nil, []client.Op{t.contender.deleteOp()}
	case !t.taken:
		return []client.Op{client.AbsentOp(line)}, nil
	}
	return nil, nil
}

// await joins the wait queue and waits up to [counterTurnMax] to reach its head. It creates the
// queue's node if necessary, but not the counter's node above it. If the counter's node is missing,
// no process can be queued, so await returns at once.
func (t *counterTurn) await(ctx context.Context, c *client.Client, line string) error {
	t.taken = true
	results, err := c.Multi(ctx,
		client.CreateOp(line, nil, client.Container(), client.IfAbsent()),
		client.CreateOp(nodepath.Join(line, turnPrefix), nil, client.Ephemeral(), client.Sequential()),
		client.GetOp(line))
	if errors.Is(err, client.ErrNoNode) {
		return nil
	} else if err != nil {
		return err
	}
	p := newContender(line, results[1])
	t.contender = &p
	if results[2].Stat.NumChildren == 1 {
		return nil
	}
	short, cancel := context.WithTimeout(ctx, counterTurnMax)
	defer cancel()
	switch err := p.wait(short, c, waitForPrevious); {
	case errors.Is(err, ErrLost):
		t.contender = nil
	case err != nil && short.Err() == nil:
		return err
	}
	return nil
}

// leave removes the process from the wait queue, unless a successful write already did.
func (t *counterTurn) leave(ctx context.Context, c *client.Client) {
	if t.contender != nil {
		withdraw(ctx, c, []contender{*t.contender})
	}
}
