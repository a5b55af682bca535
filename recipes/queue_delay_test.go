package recipes_test

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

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
	for _, delay := range []time.Duration{-1, recipes.DelayMax + 1} {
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
