package recipes_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"path"
	"strconv"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// TestQueueDelayModel mixes delayed and plain puts and returns, and checks each delivery against the
// item's due time, count and ID.
func TestQueueDelayModel(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		type item struct {
			id       string
			due      time.Time
			attempts int64
		}
		q := recipes.NewQueue(view(t, tree(t)), "/q")
		chance := rand.New(rand.NewPCG(1, 2))
		randomDelay := func() time.Duration { return time.Duration(chance.IntN(3)) * 1500 * time.Millisecond }
		items := map[string]*item{}
		for i := range 20 {
			delay := randomDelay()
			added := &item{due: time.Now().Add(delay)}
			var err error
			if added.id, err = q.PutAfter(within(t), delay, []byte(strconv.Itoa(i))); err != nil {
				t.Fatal(err)
			}
			items[strconv.Itoa(i)] = added
		}
		for len(items) > 0 {
			d, err := q.Take(within(t))
			if err != nil {
				t.Fatal(err)
			}
			want := items[string(d.Data())]
			want.attempts++
			if early := time.Until(want.due); early > 0 || d.Attempt() != want.attempts || d.ID() != want.id {
				t.Fatalf("got %s as attempt %d, %v early; want %+v", d.ItemPath(), d.Attempt(), early, want)
			}
			switch chance.IntN(4) {
			case 0:
				delete(items, string(d.Data()))
				ack(t, d)
			case 1:
				err = d.Release(within(t))
			default:
				delay := randomDelay()
				want.due = time.Now().Add(delay)
				d.Data()[0] = '!' // the caller's copy
				err = d.Retry(within(t), delay)
			}
			if n, lenErr := q.Len(within(t)); err != nil || lenErr != nil || n != int64(len(items)) {
				t.Fatalf("length %d, want %d: %v, %v", n, len(items), err, lenErr)
			}
		}
	})
}

func TestQueueDelayedItemHoldsUpNoOther(t *testing.T) {
	c := view(t, tree(t))
	q := recipes.NewQueue(c, "/q")
	later, err := q.PutAfter(within(t), recipes.DelayMax, []byte("later"), recipes.Priority(0))
	if err != nil {
		t.Fatal(err)
	}
	put(t, q, "a")
	put(t, q, "b")
	returned := take(t, q, "a")
	if err := returned.Retry(within(t), time.Hour); err != nil {
		t.Fatal(err)
	}
	if returned.Context().Err() == nil || returned.Retry(within(t), time.Hour) == nil {
		t.Error("the delivery outlived Retry")
	}
	ack(t, take(t, q, "b"))
	if d, err := q.TryTake(within(t)); !errors.Is(err, recipes.ErrEmpty) {
		t.Fatalf("%v, %v", d, err)
	}
	// Released consumers skip an item only while it has a child.
	if err := c.Delete(within(t), later+"/not-due"); err != nil {
		t.Fatal(err)
	}
	ack(t, take(t, q, "later"))
}

func TestQueueImportedDueItemStartsAtFirstAttempt(t *testing.T) {
	c := view(t, tree(t))
	q := recipes.NewQueue(c, "/q")
	ops, err := q.PutAfterOps("", time.Hour, []byte("due"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Multi(within(t), ops[0]); err != nil { // an import creates it without the delay
		t.Fatal(err)
	}
	d := take(t, q, "due")
	if d.Attempt() != 1 {
		t.Errorf("attempt %d, want 1", d.Attempt())
	}
	ack(t, d)
}

func TestQueueRetryRejectsLostClaimAndBadDelay(t *testing.T) {
	c := view(t, tree(t))
	q := recipes.NewQueue(c, "/q")
	put(t, q, "a")
	d := take(t, q, "a")
	for _, delay := range []time.Duration{recipes.DelayMax + 1, math.MaxInt64} {
		_, putErr := q.PutAfter(within(t), delay, nil)
		if err := d.Retry(within(t), delay); !errors.Is(err, client.ErrBadArguments) || !errors.Is(putErr, client.ErrBadArguments) {
			t.Errorf("delay %v: %v, %v", delay, err, putErr)
		}
	}
	if err := c.Delete(within(t), d.Path()); err != nil {
		t.Fatal(err)
	}
	successor := take(t, q, "a")
	if err := d.Retry(within(t), time.Hour); !errors.Is(err, recipes.ErrLost) {
		t.Errorf("Retry of a lost claim: %v", err)
	}
	ack(t, successor)
}

func TestQueuePutAfterIsRepeatableUnderKey(t *testing.T) {
	root := tree(t)
	q, keyed := recipes.NewQueue(view(t, root), "/q"), client.WithIdempotencyKey(within(t), root)
	for _, sequence := range []uint64{1, 1, 2, 2} {
		must(t, errorOf(q.PutAfter(client.WithKeySequence(keyed, sequence), time.Hour, nil)))
	}
	if n, err := q.Len(within(t)); n != 2 {
		t.Errorf("%d items, want 2: %v", n, err)
	}
}

func TestQueueNegativeDelayMeansNone(t *testing.T) {
	q := recipes.NewQueue(view(t, tree(t)), "/q")
	must(t, errorOf(q.PutAfter(within(t), -time.Second, []byte("a"))))
	must(t, take(t, q, "a").Retry(within(t), -1))
	ack(t, take(t, q, "a"))
}

func TestQueueRetryKeepsACL(t *testing.T) {
	anyone := func(perms access.Perms) access.Entry {
		return access.Entry{Perms: perms, ID: access.ID{Scheme: access.World, Name: "anyone"}}
	}
	digest := access.Entry{Perms: access.Read, ID: access.ID{Scheme: access.Digest, Name: "app:qUqP5cyxm6YcTAhz05Hph5gvu9M="}}
	noAdmin := anyone(access.All &^ access.Admin)
	for _, acl := range []access.List{nil, {noAdmin}, {anyone(access.All), digest}, {noAdmin, digest}} {
		c := view(t, tree(t))
		id, err := recipes.NewQueue(c.Protected(acl), "/q").Put(within(t), []byte("a"))
		must(t, err)
		before, _, err := c.ACL(within(t), id)
		must(t, err)
		consumer := recipes.NewQueue(c.Protected(access.List{anyone(access.All &^ access.Write)}), "/q")
		must(t, take(t, consumer, "a").Retry(within(t), time.Hour))
		for item, err := range consumer.Items(within(t)) {
			must(t, err)
			if after, _, err := c.ACL(within(t), item.Path); after.String() != before.String() || err != nil {
				t.Errorf("%v became %v: %v", before, after, err)
			}
		}
	}
}

func TestQueueCancelSparesOtherItems(t *testing.T) {
	q := recipes.NewQueue(view(t, tree(t)), "/q")
	put(t, q, "first")
	id, err := q.Put(within(t), []byte("a"))
	must(t, err)
	for range 20 { // their names sort between those two
		must(t, errorOf(q.PutAfter(within(t), time.Hour, nil)))
	}
	for other, want := range map[string]error{
		"500-0000000002": client.ErrNoNode, "/other/items/" + path.Base(id): client.ErrNoNode, "": client.ErrBadArguments,
	} {
		if err := q.Cancel(within(t), other); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", other, err, want)
		}
	}
	if err := q.Cancel(within(t), id, client.IfData([]byte("b"))); !errors.Is(err, client.ErrNoNode) {
		t.Errorf("other data: %v", err)
	}
	must(t, q.Cancel(within(t), id, client.IfData([]byte("a"))))
}

func TestQueueEqualDelaysKeepTheirOrder(t *testing.T) {
	onVirtualServer(t, func(t *testing.T) {
		q := recipes.NewQueue(dial(t), "/q")
		for i := range 10 {
			must(t, errorOf(q.PutAfter(within(t), time.Second, []byte(strconv.Itoa(i)))))
		}
		for i := range 10 {
			d, err := q.Take(within(t))
			must(t, err)
			if got := string(d.Data()); got != strconv.Itoa(i) {
				t.Errorf("delivery %d is item %s", i, got)
			}
		}
	})
}
