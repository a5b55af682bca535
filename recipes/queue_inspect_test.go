package recipes_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/recipes"
)

func TestQueueItemsReportsStates(t *testing.T) {
	ctx, c := within(t), view(t, tree(t))
	q := recipes.NewQueue(c, "/q")
	check := func(want ...string) (items []recipes.ItemInfo) {
		t.Helper()
		var got []string
		for item, err := range q.Items(ctx) {
			must(t, err)
			items = append(items, item)
			got = append(got, fmt.Sprintf("%d %s after %d", item.Priority, item.State, item.Attempts))
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
		return items
	}
	check()
	for _, priority := range []int{0, 1, 2, 999} {
		put(t, q, "", recipes.Priority(priority))
	}
	take(t, q, "")
	must(t, take(t, q, "").Retry(ctx, time.Hour))
	release(t, take(t, q, "").Hold)
	must(t, errorOf(c.Multi(ctx, client.CreateOp("/q/items/0-note", nil))))
	items := check("0 claimed after 1", "1 delayed after 1", "2 ready after 1", "999 ready after 0")

	claim, err := c.Get(ctx, items[0].Path+"/claim")
	must(t, err)
	if items[0].Session != c.Session().ID || items[0].Claimed.UnixMilli() != claim.Stat.CtimeMS {
		t.Errorf("the claimed item is %+v", items[0])
	}
	if delay := items[1].Due.Sub(time.UnixMilli(items[1].Stat.CtimeMS)); delay != time.Hour {
		t.Errorf("the delay is %v", delay)
	}
	ops, err := q.DueOps(items[1].Name)
	must(t, err)
	must(t, errorOf(c.Multi(ctx, append(ops, client.CreateOp(items[3].Path+"/note", nil))...)))
	check("0 claimed after 1", "1 ready after 1", "2 ready after 1", "999 blocked after 1")
	if got := take(t, q, "").ItemPath(); got != items[1].Path {
		t.Errorf("took %s, want %s", got, items[1].Path)
	}
	for range q.Items(ctx) {
		break // panics if Items continues
	}
}

func TestQueueRejectsForeignNames(t *testing.T) {
	ctx, q := within(t), recipes.NewQueue(view(t, tree(t)), "/q")
	for _, name := range []string{"", "note", "500-1", "0000000001", "500-000000000x", "x/500-0000000001"} {
		wantError(t, name, errorOf(q.DueOps(name)), client.ErrBadArguments)
		wantError(t, name, q.Cancel(ctx, name), client.ErrBadArguments)
	}
	for _, claim := range []string{"/q/items/500-0000000001/not-due", "/other/items/500-0000000001/claim"} {
		wantError(t, claim, errorOf(q.AckOp(claim)), client.ErrBadArguments)
		wantError(t, claim, errorOf(q.RetryOps(ctx, claim, 0)), client.ErrBadArguments)
	}
	var listing error
	for _, err := range recipes.NewQueue(dial(t), "a//b").Items(ctx) {
		listing = err
	}
	wantError(t, "Items", listing, client.ErrBadArguments)
	wantError(t, "absent item", errorOf(q.RetryOps(ctx, "/q/items/500-0000000001/claim", time.Second)), recipes.ErrLost)
	wantError(t, "longer delay", errorOf(q.PutAfterOps("", recipes.DelayMax+1, nil)), client.ErrBadArguments)
	wantError(t, "longest delay", errorOf(q.PutAfter(ctx, recipes.DelayMax, nil)), nil)
}

func TestQueueClaimedFindsItemByFence(t *testing.T) {
	ctx, c := within(t), view(t, tree(t))
	q := recipes.NewQueue(c, "/q")
	put(t, q, "a")
	put(t, q, "b")
	take(t, q, "a")
	b := take(t, q, "b")
	item, err := q.Claimed(ctx, b.Fence())
	if err != nil || item.ID() != b.ID() || string(item.Data) != "b" || item.Attempt != 1 {
		t.Fatalf("got %+v: %v", item, err)
	}
	op, err := q.AckOp(item.Claim)
	must(t, err)
	must(t, errorOf(c.Multi(ctx, op)))
	wantError(t, "after the ack", errorOf(q.Claimed(ctx, b.Fence())), recipes.ErrLost)
}

func TestFindQueuesPagesPastItems(t *testing.T) {
	ctx, c := within(t), view(t, tree(t))
	ops := slices.Repeat([]client.Op{recipes.NewQueue(c, "/a").PutOp(nil)}, 150)
	ops = append(ops, slices.Repeat([]client.Op{client.CreateOp("/b/n-", nil, client.Sequential(), client.Parents())}, 150)...)
	for _, prefix := range []string{"/a/consumers/take-", "/c/consumers/take-", "/d/consumers/n-", "/e/other/take-", "/f/items/500-"} {
		ops = append(ops, client.CreateOp(prefix, nil, client.Sequential(), client.Parents()))
	}
	must(t, errorOf(c.Multi(ctx, ops...)))
	for root, want := range map[string][]string{"/": {"/a", "/c", "/f"}, "/absent": nil} {
		if got, complete, err := recipes.FindQueues(ctx, c, root); !slices.Equal(got, want) || !complete || err != nil {
			t.Errorf("below %s: got %v, want %v; complete %t: %v", root, got, want, complete, err)
		}
	}
	if _, complete, err := recipes.FindQueues(ctx, c, "relative"); complete || err == nil {
		t.Errorf("invalid root: complete %t: %v", complete, err)
	}
}

func TestQueueWithUnreadableNodes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, root := startWithRoot(t)
		ctx, c := within(t), cluster.Client(t)
		q, private := recipes.NewQueue(c, "/q"), root.Protected(access.Creator())
		put(t, q, "public")
		put(t, recipes.NewQueue(private, "/q"), "private")
		must(t, errorOf(private.Multi(ctx, client.CreateOp("/q/tickets", nil))))

		take(t, q, "public") // without a ticket
		var last error
		for _, err := range q.Items(ctx) {
			last = err
		}
		wantError(t, "Items", last, client.ErrNoAuth)
		if _, complete, err := recipes.FindQueues(ctx, c, "/q"); complete || err != nil {
			t.Errorf("FindQueues: complete %t: %v", complete, err)
		}
	})
}
