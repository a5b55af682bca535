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
	item, err := q.firstFree(ctx)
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
	d, err := q.takeWithTicket(ctx, entered, *item)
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
		item, err := q.firstFree(ctx)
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

// firstFree returns the first unclaimed item, or nil.
func (q *Queue) firstFree(ctx context.Context) (*node, error) {
	for after, limit := "", queuePageMin; ; limit = min(4*limit, queuePageMax) {
		page, err := q.c.ChildrenPage(ctx, q.items(), after, limit, local, client.WithStats(), client.PreferLeaves())
		if errors.Is(err, client.ErrNoNode) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		for _, item := range page.Children {
			if after = item.Name; item.Stat.NumChildren > 0 || sequence(item.Name) == "" {
				continue
			}
			if isUnreadable(item) {
				return nil, unreadableError(q.items())
			}
			return &node{path: nodepath.Join(q.items(), item.Name), czxid: item.Stat.Czxid}, nil
		}
		if !page.More {
			return nil, nil
		}
	}
}

// takeWithTicket claims the item that belongs to a new ticket. first was the first unclaimed one
// before. It returns nil, and leaves the ticket, if all items are claimed.
func (q *Queue) takeWithTicket(ctx context.Context, entered lineEntry, first node) (*Delivery, error) {
	ticket := entered.contenders[0]
	ahead, at := entered.ahead, ticket.czxid
	for retry, attempts := newBackoff(), 1; ; attempts++ {
		item, err := &first, error(nil)
		if attempts <= queueTicketAttempts { // after that, the owners of the tickets ahead may be dead
			item, err = q.freeAt(ctx, first, ahead, at)
		}
		if item != nil {
			if d, err := q.claim(ctx, *item, ticket.deleteOp()); !isConflict(err) {
				return d, err
			}
		} else if err != nil && !errors.Is(err, client.ErrCompacted) {
			return nil, err
		}
		if _, err := retry.wait(ctx); err != nil {
			return nil, err
		}
		if item, err = q.firstFree(ctx); item == nil {
			return nil, err
		}
		first = *item
		if ahead, at, err = q.position(ctx, ticket); err != nil {
			return nil, err
		}
	}
}

// position returns the number of tickets ahead of ticket, and the transaction that it reflects.
func (q *Queue) position(ctx context.Context, ticket contender) (ahead int, at client.Zxid, err error) {
	names, _, err := q.c.Children(ctx, ticket.line, local, client.WithZxid(&at))
	if err != nil && !errors.Is(err, client.ErrNoNode) {
		return 0, 0, err
	}
	if ahead = slices.Index(names, ticket.name); ahead < 0 {
		return 0, 0, ticket.lossError(q.c)
	}
	return ahead, at, nil
}

// freeAt returns the item that was unclaimed at a transaction and had skip such items ahead,
// counting from first. It returns nil if there were too few.
func (q *Queue) freeAt(ctx context.Context, first node, skip int, at client.Zxid) (*node, error) {
	after := previousName(first.path)
	for limit := skip + queuePageMin; ; limit *= 2 {
		page, err := q.c.ListPage(ctx, q.items(), after, min(limit, queuePageMax), local, client.WithStats(), client.AsOf(at))
		if err != nil && !errors.Is(err, client.ErrNoNode) {
			return nil, err
		}
		for _, e := range page.Entries {
			if after = e.Path; e.Stat.NumChildren > 0 || nodepath.Parent(e.Path) != q.items() || sequence(nodepath.Name(e.Path)) == "" {
				continue
			}
			if skip--; skip < 0 {
				return &node{path: e.Path, czxid: e.Stat.Czxid}, nil
			}
		}
		if !page.More {
			return nil, nil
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
