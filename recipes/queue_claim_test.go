package recipes_test

import (
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestQueueLeavesEarlierItemsToEarlierTickets(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		c := dial(t, suspendable)
		q := recipes.NewQueue(c, "/q")
		put(t, q, "a")
		put(t, q, "b")
		s := newSuspension(t, firstWrite)
		time.AfterFunc(restTime, func() {
			_, _, err := c.Create(t.Context(), "/q/tickets/ticket-", nil, client.Sequential(), client.Parents())
			wantError(t, "drawing a ticket", err, nil)
			s.resume()
		})
		d, err := q.TryTake(s.ctx)
		must(t, err)
		if string(d.Data()) != "b" {
			t.Errorf("took %q, which belongs to the other ticket", d.Data())
		}
		take(t, q, "a") // the other ticket's owner seems dead
	})
}

func TestQueueRetryDoesNotUndoAnEdit(t *testing.T) {
	ctx, c := within(t), view(t, tree(t))
	q := recipes.NewQueue(c, "/q")
	put(t, q, "a")
	d := take(t, q, "a")
	ops, err := q.RetryOps(ctx, d.Path(), time.Hour)
	must(t, err)
	must(t, errorOf(c.Set(ctx, d.ItemPath(), []byte("edited"))))
	wantError(t, "the retry", errorOf(d.Commit(ctx, ops...)), client.ErrMismatch)
}

func TestQueueTakeWithoutTicketRetriesAfterCollision(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		q := recipes.NewQueue(cluster.Client(t, suspendable), "/q")
		put(t, q, "a")
		put(t, q, "b")
		must(t, errorOf(root.Protected(access.Creator()).Multi(t.Context(), client.CreateOp("/q/tickets", nil))))
		s := newSuspension(t, 6) // its claim
		time.AfterFunc(restTime, func() {
			wantError(t, "the rival", errorOf(q.TryTake(t.Context())), nil)
			s.resume()
		})
		if d, err := q.TryTake(s.ctx); err != nil || string(d.Data()) != "b" {
			t.Errorf("got %v: %v", d, err)
		}
	})
}
