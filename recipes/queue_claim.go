package recipes

import (
	"context"
	"errors"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/nodepath"
)

// Consumers that all claim the first free item succeed one per round trip. After a collision they
// therefore draw tickets, and the one with k tickets ahead claims the free item that has k ahead. A
// claim deletes its ticket, so the others' assignments stay the same and all proceed in parallel.
// Tickets only avoid collisions; the claim node alone decides who owns an item.
const (
	ticketsName  = "tickets"
	ticketPrefix = "ticket-"
)

// take claims the first item that is neither claimed nor about to be, or returns nil if there is none.
func (q *Queue) take(ctx context.Context) (*Delivery, error) {
	item, after, err := q.firstFree(ctx)
	if item == nil {
		return nil, err
	}
	tickets := nodepath.Join(q.path, ticketsName)
	_, contended, err := q.c.Exists(ctx, tickets, local)
	if err != nil && !errors.Is(err, client.ErrNoAuth) {
		return nil, err
	}
	if err == nil && !contended {
		if d, err := q.claim(ctx, *item, client.AbsentOp(tickets)); !isConflict(err) {
			return d, err
		}
	}
	entered, err := joinLines(ctx, q.c, []string{tickets}, ticketPrefix, nil, "")
	if errors.Is(err, client.ErrNoAuth) {
		return q.takeWithoutTicket(ctx)
	} else if err != nil {
		return nil, err
	}
	d, err := q.takeWithTicket(ctx, entered.contenders[0], after)
	switch {
	case err != nil:
		withdraw(ctx, q.c, entered.contenders)
	case d == nil:
		err = releaseWhileAlive(ctx, q.c, q.path, "the ticket will be", new(releaser), func(ctx context.Context) error {
			return withdrawNodes(ctx, q.c, nodesOf(entered.contenders))
		})
		if errors.Is(err, client.ErrSuspect) {
			err = nil // an outage does not fail a Take that goes on to wait
		}
	}
	return d, err
}

// takeWithoutTicket serves a consumer whose permissions cover only the items.
func (q *Queue) takeWithoutTicket(ctx context.Context) (*Delivery, error) {
	for retry := newBackoff(); ; {
		item, _, err := q.firstFree(ctx)
		if item == nil {
			return nil, err
		}
		if d, err := q.claim(ctx, *item); !isConflict(err) {
			return d, err
		}
		if _, err := retry.wait(ctx); err != nil {
			return nil, err
		}
	}
}

// firstFree returns the first unclaimed item, or nil, and the path of the item before it.
func (q *Queue) firstFree(ctx context.Context) (free *node, before string, err error) {
	claimed := int64(0)
	for after, limit := "", queuePageMin+int(q.claimed.Load()); ; limit *= 2 {
		page, err := q.c.ChildrenPage(ctx, q.items(), after, min(limit, queuePageMax), local, client.WithStats())
		if errors.Is(err, client.ErrNoNode) {
			return nil, "", nil
		} else if err != nil {
			return nil, "", err
		}
		for _, item := range page.Children {
			if item.Stat.NumChildren > 0 || sequence(item.Name) == "" {
				after, claimed = item.Name, claimed+1
				continue
			}
			if isUnreadable(item) {
				return nil, "", unreadableError(q.items())
			}
			if q.claimed.Store(claimed); after != "" {
				before = nodepath.Join(q.items(), after)
			}
			return &node{path: nodepath.Join(q.items(), item.Name), czxid: item.Stat.Czxid}, before, nil
		}
		if !page.More {
			return nil, "", nil
		}
	}
}

// takeWithTicket claims the ticket's item, which follows the path after unless some were released
// since. It returns nil, and leaves the ticket, if all items are claimed.
func (q *Queue) takeWithTicket(ctx context.Context, ticket contender, after string) (*Delivery, error) {
	for retry, waits := newBackoff(), 0; ; after = "" {
		free, ahead, err := q.assignment(ctx, ticket, after)
		switch {
		case errors.Is(err, client.ErrCompacted):
		case err != nil || len(free) == 0 && after == "":
			return nil, err
		case len(free) == 0:
			continue
		case ahead >= len(free) && waits < queueTicketWaits: // the owners of the tickets ahead may be dead
			waits++
		default:
			d, err := q.claim(ctx, free[ahead%len(free)], ticket.deleteOp())
			if !isConflict(err) {
				return d, err
			}
		}
		if _, err := retry.wait(ctx); err != nil {
			return nil, err
		}
	}
}

// assignment returns the number of tickets ahead of ticket and, as of the same transaction, the
// unclaimed items after a path, up to the ticket's own.
func (q *Queue) assignment(ctx context.Context, ticket contender, after string) (free []node, ahead int, err error) {
	var at client.Zxid
	var tickets []string
	for e, err := range q.c.List(ctx, ticket.line, local, client.WithZxid(&at)) {
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return nil, 0, err
		}
		tickets = append(tickets, e.Path)
	}
	if ahead = slices.Index(tickets, ticket.path) - 1; ahead < 0 { // the first entry is the line
		return nil, 0, ticket.lossError(q.c)
	}
	for limit := ahead + queuePageMin; ; limit *= 4 {
		page, err := q.c.ListPage(ctx, q.items(), after, min(limit, queuePageMax), local, client.WithStats(), client.AsOf(at))
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return nil, 0, err
		}
		for _, e := range page.Entries {
			if after = e.Path; e.Stat.NumChildren == 0 && nodepath.Parent(e.Path) == q.items() && sequence(nodepath.Name(e.Path)) != "" {
				free = append(free, node{path: e.Path, czxid: e.Stat.Czxid})
			}
		}
		if len(free) > ahead || !page.More {
			return free, ahead, nil
		}
	}
}

// claim makes this consumer the owner of an item, in one transaction with also.
func (q *Queue) claim(ctx context.Context, item node, also ...client.Op) (*Delivery, error) {
	ops := append(also, item.checkOp(),
		client.CreateOp(nodepath.Join(item.path, claimName), nil, client.Ephemeral()), client.GetOp(item.path))
	return acquireOrUndo(ctx, func(committed context.Context) (*Delivery, error) {
		results, err := q.c.Multi(committed, ops...)
		if err != nil {
			return nil, err
		}
		made, read := results[len(ops)-2], results[len(ops)-1]
		claimed := []contender{newContender(item.path, made)}
		h, err := confirmHold(context.WithoutCancel(ctx), q.c, "take", q.path, claimed)
		if err != nil {
			return nil, errors.Join(err, withdrawNodes(detach(ctx), q.c, nodesOf(claimed)))
		}
		return &Delivery{Hold: h, item: item, data: read.Data, attempt: (read.Stat.Cversion + 1) / 2}, nil
	}, func(ctx context.Context, d *Delivery) error { return d.Release(ctx) })
}
