package recipes

import (
	"context"
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/nodepath"
)

// counterTurn is a process's place in a counter's line. The line provides fairness and is not
// needed for correctness.
type counterTurn struct {
	taken     bool       // this write has joined the line
	contender *contender // nil: it is not in the line, or no longer
}

// conditions returns extra conditions and operations for a write. A process that has not queued
// must not overtake those that have, and a queued process leaves the line with its write. A process
// that has waited too long writes with no extra condition.
func (t *counterTurn) conditions(line string) (others, then []client.Op) {
	switch {
	case t.contender != nil:
		return nil, []client.Op{t.contender.deleteOp()}
	case !t.taken:
		return []client.Op{client.AbsentOp(line)}, nil
	}
	return nil, nil
}

// await joins the line and waits up to [counterTurnMax] for its turn. It creates the line but not
// the parent counter; if the counter is missing, the line must be empty.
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

// leave leaves the line if no write has.
func (t *counterTurn) leave(ctx context.Context, c *client.Client) {
	if t.contender != nil {
		withdraw(ctx, c, []contender{*t.contender})
	}
}
