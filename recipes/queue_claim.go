package recipes

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// If all consumers claim the first free item, only one succeeds per round trip. After a collision
// each consumer therefore creates a ticket, an ephemeral sequential node, and the owner of the kth
// ticket claims the kth free item. The transaction that claims an item also deletes the consumer's
// ticket. One ticket and one free item thus disappear together, so the other consumers keep their
// assigned items and all can proceed in parallel. Tickets only avoid collisions; the claim node
// alone decides who owns an item.
const (
	ticketsName  = "tickets"
	ticketPrefix = layout.TicketPrefix
)

// take claims the first item that is neither claimed nor assigned to another consumer's ticket. It
// returns nil if there is none.
func (q *Queue) take(ctx context.Context) (*Delivery, error) {
	free, _, err := q.free(ctx, 1)
	if len(free) == 0 {
		return nil, err
	}
	tickets := nodepath.Join(q.path, ticketsName)
	_, contended, err := q.c.Exists(ctx, tickets, local)
	if err != nil && !errors.Is(err, client.ErrNoAuth) {
		return nil, err
	}
	if err == nil && !contended {
		if d, err := q.claim(ctx, free[0], client.AbsentOp(tickets)); !isConflict(err) {
			return d, err
		}
	}
	entered, err := q.joinLine(ctx, tickets, ticketPrefix)
	if errors.Is(err, client.ErrNoAuth) {
		return q.takeWithoutTicket(ctx)
	} else if err != nil {
		return nil, err
	}
	d, err := q.takeWithTicket(ctx, entered.contenders[0], entered.ahead)
	switch {
	case err != nil:
		withdraw(ctx, q.c, entered.contenders)
	case d == nil:
		err = releaseWhileAlive(ctx, q.c, q.path, "the ticket will be", new(releaser), func(ctx context.Context) error {
			return withdrawNodes(ctx, q.c, nodesOf(entered.contenders))
		})
		if errors.Is(err, client.ErrSuspect) {
			err = nil // Take keeps waiting through an outage
		}
	}
	return d, err
}

// joinLine adds a consumer or a ticket to line.
func (q *Queue) joinLine(ctx context.Context, line, prefix string) (lineEntry, error) {
	if q.savesAttempts { // a worker joins again in the next session
		ctx = patience.Restored(ctx)
	}
	return joinLines(ctx, q.c, []string{line}, prefix, nil, "")
}

// takeWithoutTicket is like take for a consumer that lacks permission to create tickets.
func (q *Queue) takeWithoutTicket(ctx context.Context) (*Delivery, error) {
	for retry := newBackoff(); ; {
		free, _, err := q.free(ctx, 1)
		if len(free) == 0 {
			return nil, err
		}
		if d, err := q.claim(ctx, free[0]); !isConflict(err) {
			return d, err
		}
		if _, err := retry.wait(ctx); err != nil {
			return nil, err
		}
	}
}

// free returns up to n ready items in order, and the zxid of the read. The server's selection is
// only a preference, so claimed and delayed items are filtered out here too.
func (q *Queue) free(ctx context.Context, n int) (free []node, at client.Zxid, _ error) {
	for after, limit := "", n; ; limit = max(4*limit, queuePageMin) {
		page, err := q.c.ChildrenPage(ctx, q.items(), after, min(limit, queuePageMax),
			local, client.WithStats(), client.PreferReadyItems(), client.WithZxid(&at))
		if errors.Is(err, client.ErrNoNode) {
			return nil, at, nil
		} else if err != nil {
			return nil, 0, err
		}
		for _, item := range page.Children {
			after = item.Name
			switch {
			case item.Stat.NumChildren > 0 || sequence(item.Name) == "":
			case !isUnreadable(item):
				free = append(free, node{path: nodepath.Join(q.items(), item.Name), czxid: item.Stat.Czxid})
			case len(free) == 0:
				return nil, 0, unreadableError(q.items())
			}
			if len(free) == n {
				return free, at, nil
			}
		}
		if !page.More {
			return free, at, nil
		}
	}
}

// takeWithTicket claims the item assigned to ticket. ahead is the number of earlier tickets when it
// was created. If all items are claimed, it returns nil without deleting the ticket.
func (q *Queue) takeWithTicket(ctx context.Context, ticket contender, ahead int) (*Delivery, error) {
	for retry, attempts := newBackoff(), 1; ; attempts++ {
		var free []node
		var err error
		if attempts > queueTicketAttempts { // the owners of the tickets ahead may be dead
			ahead = 0
		}
		free, ahead, err = q.assignment(ctx, ticket, ahead)
		if len(free) == 0 {
			return nil, err
		}
		if ahead < len(free) {
			if d, err := q.claim(ctx, free[ahead], ticket.deleteOp()); !isConflict(err) {
				return d, err
			}
		}
		if _, err := retry.wait(ctx); err != nil {
			return nil, err
		}
	}
}

// assignment returns the unclaimed items through the one assigned to ticket, and the current number
// of earlier tickets, capped at ahead.
func (q *Queue) assignment(ctx context.Context, ticket contender, ahead int) ([]node, int, error) {
	// The tickets and the items are read separately. If another consumer claims an item between the
	// two reads, they disagree and this ticket maps to the wrong item. The reads are sent
	// concurrently to make that rare, and are retried if their zxids differ.
	for attempts := 1; ; attempts++ {
		var names []string
		var namesAt client.Zxid
		var namesErr error
		var reading sync.WaitGroup
		reading.Go(func() { names, _, namesErr = q.c.Children(ctx, ticket.line, local, client.WithZxid(&namesAt)) })
		free, at, err := q.free(ctx, ahead+1)
		reading.Wait()
		if errors.Is(namesErr, client.ErrNoNode) {
			namesErr = nil
		}
		if err = cmp.Or(err, namesErr); err != nil {
			return nil, 0, err
		}
		ahead = min(ahead, slices.Index(names, ticket.name))
		if ahead < 0 {
			return nil, 0, ticket.lossError(q.c)
		}
		if at == namesAt || ahead == 0 || attempts == queueTicketAttempts {
			return free, ahead, nil
		}
	}
}

// claim creates the item's claim node. The operations in also are applied in the same transaction.
func (q *Queue) claim(ctx context.Context, item node, also ...client.Op) (*Delivery, error) {
	ops := append(also, item.checkOp(),
		client.CreateOp(nodepath.Join(item.path, claimName), nil, client.Ephemeral()), client.GetOp(item.path))
	delivery := func(results []client.Result) (*Delivery, []contender) {
		made, read := results[len(ops)-2], results[len(ops)-1]
		d := &Delivery{queue: q, item: item, data: read.Data, attempt: queueitem.Attempt(item.path, read.Stat), stopped: queueitem.Refunds(ctx)}
		return d, []contender{newContender(item.path, made)}
	}
	if q.commit != nil {
		results, err := q.commit(ctx, ops...)
		if err != nil {
			return nil, err
		}
		d, claimed := delivery(results)
		d.Hold = &Hold{nodes: nodesOf(claimed)} // only identifies the claim
		return d, nil
	}
	acquire := func(committed context.Context) (*Delivery, error) {
		results, err := q.c.Multi(committed, ops...)
		if err != nil {
			return nil, err
		}
		d, claimed := delivery(results)
		if d.Hold, err = confirmHold(context.WithoutCancel(ctx), q.c, "take", q.path, claimed); err != nil {
			return nil, errors.Join(err, withdrawNodes(detach(ctx), q.c, nodesOf(claimed)))
		}
		return d, nil
	}
	if q.savesAttempts && ctx.Err() == nil {
		return acquire(patience.Committed(ctx))
	}
	return acquireOrUndo(ctx, acquire, func(ctx context.Context, d *Delivery) error {
		if d.stopped != nil {
			return d.refund(ctx)
		}
		return d.Release(ctx)
	})
}
