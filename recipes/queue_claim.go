package recipes

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/clientside/plumbing"
	"github.com/coxswain-io/coxswain/internal/clientside/queueitem"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// queuePageMin is the minimum size of the second page of items that a consumer reads. The first
	// page suffices unless the server lists nodes that are not ready items. Each further page is
	// larger, up to queuePageMax.
	queuePageMin = 16
	queuePageMax = 1 << 12

	// queueTicketAttempts is how many times a consumer tries for the item assigned to its ticket
	// before it claims the first free item instead. With backoff, these attempts last as long as a
	// few dozen round trips.
	queueTicketAttempts = 4

	// claimWatchDelay is how long a worker's job runs before the worker watches its claim for
	// deletion by an operator. Short jobs thus save a request and an event. The expiry of the
	// session is detected without that watch.
	claimWatchDelay = 25 * time.Millisecond
)

// If all consumers claim the first free items, only one succeeds per round trip. After a collision
// each consumer therefore creates a ticket, an ephemeral sequential node that says how many items it
// wants, and skips the items that the earlier tickets want. The transaction that claims the items
// also deletes the consumer's ticket. A ticket and its items thus disappear together, so the other
// consumers keep their assigned items and all can proceed in parallel. Tickets only avoid
// collisions; the claim node alone decides who owns an item.
const (
	ticketsName  = "tickets"
	ticketPrefix = layout.TicketPrefix
)

// A taker is one call that claims items, all in one transaction.
type taker struct {
	*Queue
	count  int              // the most items to claim
	policy queueitem.Policy // identifies suspects
	acks   *ackBatch        // applied together with the claims; may be nil
	proxy  CommitFunc       // writes the claims for another session; nil for the client's own
	look   queueitem.Look   // what the worker's earlier takes have seen

	// place is the taker's node among the waiting consumers, while it is the first of them. A claim
	// that deletes the node sets it to nil.
	place *contender

	nextRun time.Time // when to look at the schedules again; zero if there are none
}

// A freeItem is an item that had no claim when it was listed.
type freeItem struct {
	node
	bytes   int64
	attempt int64 // of its next delivery
}

// take claims the first items that are neither claimed nor assigned to another consumer's ticket.
func (t *taker) take(ctx context.Context) ([]*Delivery, error) {
	if t.acks.hasPending() && t.look.IsValid() {
		jobs, err := t.takeUncontended(ctx)
		if jobs != nil || err != nil && !isConflict(err) {
			return jobs, err
		}
	}
	t.look.Forget()
	return t.lookAndTake(ctx)
}

// takeUncontended claims the first free items. It fails with a conflict if there are tickets.
func (t *taker) takeUncontended(ctx context.Context) ([]*Delivery, error) {
	free, _, err := t.free(ctx, t.count)
	if len(free) == 0 {
		return nil, err
	}
	return t.claim(ctx, t.batch(free), client.AbsentOp(t.tickets()))
}

func (q *Queue) tickets() string { return nodepath.Join(q.path, ticketsName) }

// lookAndTake is like take, but always runs the schedules and looks for tickets.
func (t *taker) lookAndTake(ctx context.Context) (_ []*Delivery, err error) {
	if t.nextRun, err = t.runSchedules(ctx); err != nil {
		return nil, err
	}
	free, _, err := t.free(ctx, t.count)
	if len(free) == 0 {
		return nil, err
	}
	free = t.batch(free)
	tickets := t.tickets()
	_, contended, err := t.c.Exists(ctx, tickets, local)
	if err != nil && !errors.Is(err, client.ErrNoAuth) {
		return nil, err
	}
	if err == nil && !contended {
		// A worker that had to wait for its jobs would usually find none, and then list them twice.
		if t.acks.hasPending() {
			t.look.Renew(t.nextRun)
		}
		if jobs, err := t.claim(ctx, free, client.AbsentOp(tickets)); !isConflict(err) {
			return jobs, err
		}
		t.look.Forget()
	}
	entered, err := t.joinLine(ctx, tickets, ticketPrefix, ticketData(len(free)))
	if errors.Is(err, client.ErrNoAuth) {
		return t.takeWithoutTicket(ctx)
	} else if err != nil {
		return nil, err
	}
	jobs, err := t.takeWithTicket(ctx, entered.contenders[0], entered.ahead*len(free), len(free))
	switch {
	case err != nil:
		withdraw(ctx, t.c, entered.contenders)
	case jobs == nil:
		err = releaseWhileAlive(ctx, t.c, t.path, "the ticket will be", new(releaser), func(ctx context.Context) error {
			return withdrawNodes(ctx, t.c, nodesOf(entered.contenders))
		})
		if errors.Is(err, client.ErrSuspect) {
			err = nil // Take keeps waiting through an outage
		}
	}
	return jobs, err
}

// batch returns the first of the free items, and the following ones that one transaction may claim
// with it. A suspect is claimed alone; see [queueitem.Policy.IsSuspect].
func (t *taker) batch(free []freeItem) []freeItem {
	var bytes int64
	for i, item := range free {
		bytes += item.bytes
		if bytes > wire.DataMax || t.policy.IsSuspect(item.path, item.attempt) {
			return free[:max(i, 1)]
		}
	}
	return free
}

// ticketData returns the data of a ticket for n items.
func ticketData(n int) []byte {
	if n == 1 {
		return nil
	}
	return strconv.AppendInt(nil, int64(n), 10)
}

// ticketSize is the inverse of [ticketData].
func ticketSize(data []byte) int {
	n, _ := strconv.Atoi(string(data))
	return min(max(n, 1), queueitem.TakesMax)
}

// joinLine adds a consumer or a ticket to line.
func (q *Queue) joinLine(ctx context.Context, line, prefix string, data []byte) (lineEntry, error) {
	if q.savesAttempts { // a worker joins again in the next session
		ctx = patience.Restored(ctx)
	}
	return joinLines(ctx, q.c, []string{line}, prefix, data, "")
}

// takeWithoutTicket is like take for a consumer that lacks permission to create tickets.
func (t *taker) takeWithoutTicket(ctx context.Context) ([]*Delivery, error) {
	for retry := newBackoff(); ; {
		free, _, err := t.free(ctx, t.count)
		if len(free) == 0 {
			return nil, err
		}
		if jobs, err := t.claim(ctx, t.batch(free)); !isConflict(err) {
			return jobs, err
		}
		if _, err := retry.wait(ctx); err != nil {
			return nil, err
		}
	}
}

// free returns up to n ready items in order, and the zxid of the read. The server's selection is
// only a preference, so claimed and delayed items are filtered out here too.
func (q *Queue) free(ctx context.Context, n int) (free []freeItem, at client.Zxid, _ error) {
	items := q.items()
	for after, limit := "", n; ; limit = max(4*limit, queuePageMin) {
		page, err := q.c.ChildrenPage(ctx, items, after, min(limit, queuePageMax),
			local, client.WithStats(), plumbing.PreferReadyItems(), client.WithZxid(&at))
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
				path := nodepath.Join(items, item.Name)
				free = append(free, freeItem{node{path: path, czxid: item.Stat.Czxid}, item.Stat.DataLength, queueitem.NextAttempt(path, item.Stat)})
			case len(free) == 0:
				return nil, 0, unreadableError(items)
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

// takeWithTicket claims the items assigned to a ticket for n items. ahead estimates how many items
// the earlier tickets want. If all items are claimed, it returns nil without deleting the ticket.
func (t *taker) takeWithTicket(ctx context.Context, ticket contender, ahead, n int) ([]*Delivery, error) {
	for retry, attempts := newBackoff(), 1; ; attempts++ {
		var free []freeItem
		var err error
		free, ahead, err = t.assignment(ctx, ticket, ahead, n)
		if len(free) == 0 {
			return nil, err
		}
		if attempts > queueTicketAttempts { // the owners of the tickets ahead may be dead
			ahead = 0
		}
		if ahead < len(free) {
			if jobs, err := t.claim(ctx, t.batch(free[ahead:min(ahead+n, len(free))]), ticket.deleteOp()); !isConflict(err) {
				return jobs, err
			}
		}
		if _, err := retry.wait(ctx); err != nil {
			return nil, err
		}
	}
}

// assignment returns the unclaimed items through the n that are assigned to ticket, and how many
// items the earlier tickets want. ahead is an estimate of that number.
func (q *Queue) assignment(ctx context.Context, ticket contender, ahead, n int) ([]freeItem, int, error) {
	// The tickets and the items are read separately. If another consumer claims an item between the
	// two reads, they disagree and this ticket maps to the wrong items. The reads are sent
	// concurrently to make that rare, and are retried if their zxids differ.
	for attempts := 1; ; attempts++ {
		var tickets client.Page
		var ticketsAt client.Zxid
		var ticketsErr error
		var reading sync.WaitGroup
		reading.Go(func() {
			tickets, ticketsErr = q.c.ChildrenPage(ctx, ticket.line, "", 0, local, client.WithData(), client.WithZxid(&ticketsAt))
		})
		listed := ahead + n
		free, at, err := q.free(ctx, listed)
		reading.Wait()
		if errors.Is(ticketsErr, client.ErrNoNode) {
			ticketsErr = nil
		}
		if err = cmp.Or(err, ticketsErr); err != nil {
			return nil, 0, err
		}
		own := slices.IndexFunc(tickets.Children, func(other client.Child) bool { return other.Name == ticket.name })
		if own < 0 && !tickets.More {
			return nil, 0, ticket.lossError(q.c)
		}
		ahead = 0
		for _, earlier := range tickets.Children[:max(own, 0)] {
			ahead += ticketSize(earlier.Data)
		}
		complete := ahead+n <= listed || len(free) < listed
		if complete && (at == ticketsAt || ahead == 0) || attempts == queueTicketAttempts {
			return free, ahead, nil
		}
	}
}

// claim claims items, or only the first if the service rejects them together. The operations in also
// are applied in the same transaction.
func (t *taker) claim(ctx context.Context, items []freeItem, also ...client.Op) ([]*Delivery, error) {
	jobs, err := t.claimAndLeave(ctx, items, also)
	// A later item may be forbidden, or the claims may not all fit into a quota.
	if _, rejected := err.(*client.Error); rejected && len(items) > 1 && !isConflict(err) && client.NotApplied(err) {
		return t.claimAndLeave(ctx, items[:1], also)
	}
	return jobs, err
}

// claimAndLeave is like claimAll, but also deletes t.place, which starts the jobs one commit sooner.
// A waiting taker has no acknowledgments, so that deletion is the transaction's first operation.
func (t *taker) claimAndLeave(ctx context.Context, items []freeItem, also []client.Op) ([]*Delivery, error) {
	if t.place == nil {
		return t.claimAll(ctx, items, also)
	}
	jobs, err := t.claimAll(ctx, items, append([]client.Op{t.place.deleteOp()}, also...))
	if err == nil {
		t.place = nil
	}
	// The node may be gone, or the session behind t.proxy may lack permission to delete it. Neither
	// prevents the claim.
	if rejected, ok := err.(*client.Error); ok && rejected.Index == 0 && (isConflict(err) || errors.Is(err, client.ErrNoAuth)) {
		return t.claimAll(ctx, items, also)
	}
	return jobs, err
}

func (t *taker) claimAll(ctx context.Context, items []freeItem, also []client.Op) ([]*Delivery, error) {
	const opsPerItem = 3
	ops := append(make([]client.Op, 0, len(also)+opsPerItem*len(items)), also...)
	for _, item := range items {
		ops = append(ops, item.checkOp(),
			client.CreateOp(nodepath.Join(item.path, claimName), nil, client.Ephemeral()), client.GetOp(item.path))
	}
	write := func(writing context.Context, commit CommitFunc) (jobs []*Delivery, claims []contender, _ error) {
		results, err := t.acks.commitWith(writing, commit, ops)
		if err != nil {
			return nil, nil, err
		}
		for i, item := range items {
			made, read := results[len(also)+opsPerItem*i+1], results[len(also)+opsPerItem*i+2]
			jobs = append(jobs, &Delivery{
				queue: t.Queue, item: item.node, data: read.Data, attempt: queueitem.Attempt(item.path, read.Stat), stopped: queueitem.Refunds(ctx),
			})
			claims = append(claims, newContender(item.path, made))
		}
		return jobs, claims, nil
	}
	if t.proxy != nil {
		jobs, claims, err := write(ctx, t.proxy)
		for i, job := range jobs {
			job.Hold = &Hold{nodes: []node{claims[i].node}} // only identifies the claim
		}
		return jobs, err
	}
	acquire := func(committed context.Context) ([]*Delivery, error) {
		jobs, claims, err := write(committed, t.c.Multi)
		if err == nil {
			err = t.hold(ctx, jobs, claims)
		}
		if err != nil {
			return nil, err
		}
		return jobs, nil
	}
	if t.savesAttempts {
		if ctx.Err() != nil {
			return nil, contextError(ctx)
		}
		// An expiry cancels the handlers' contexts, and the writes that end a job are guarded.
		return acquire(patience.Committed(patience.Restored(ctx)))
	}
	return acquireOrUndo(ctx, acquire, func(ctx context.Context, jobs []*Delivery) error {
		if jobs[0].stopped != nil { // only a worker claims more than one
			return jobs[0].refund(ctx)
		}
		return jobs[0].Release(ctx)
	})
}

// hold gives each job a hold on its claim. If that fails for one, it withdraws all the claims.
func (t *taker) hold(ctx context.Context, jobs []*Delivery, claims []contender) (err error) {
	for i, job := range jobs {
		if t.savesAttempts {
			claims[i].watchDelay = claimWatchDelay
		}
		job.Hold, err = confirmHold(context.WithoutCancel(ctx), t.c, "take", t.path, claims[i:i+1])
		if err != nil {
			for _, held := range jobs[:i] {
				held.cancel(err)
			}
			return errors.Join(err, withdrawNodes(detach(ctx), t.c, nodesOf(claims)))
		}
	}
	return nil
}
