package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/checker/history"
	"github.com/coxswain-io/coxswain/recipes"
)

// These tests run random participants with slow commits, and kill some of them. All sleeps are on
// virtual time.

func withSeeds(t *testing.T, f func(*testing.T, *distant, *rand.Rand)) {
	seeds := uint64(5)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			onDistantServers(t, func(t *testing.T, d *distant) { f(t, d, rand.New(rand.NewPCG(seed, 99))) })
		})
	}
}

// mortals keeps n processes repeating their step for the given time. Each is killed within a few
// seconds, which leaves its nodes until the session expires, and is then replaced.
func (d *distant) mortals(n int, length time.Duration, random *rand.Rand, newStep func(*client.Client, *rand.Rand) workStep) {
	end := time.Now().Add(length)
	var running sync.WaitGroup
	for range n {
		random := rand.New(rand.NewPCG(random.Uint64(), 0))
		running.Go(func() {
			for time.Now().Before(end) {
				c := d.dial()
				death := time.Now().Add(min(time.Duration(random.Int64N(int64(2*length))), time.Until(end)))
				time.AfterFunc(time.Until(death), func() { c.Detach() })
				var err error
				for step := newStep(c, random); err == nil; {
					err = step(within(d.t))
				}
				if time.Now().Before(death) {
					d.t.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
}

func TestSemaphoreKeepsLimitAmongDeaths(t *testing.T) {
	withSeeds(t, func(t *testing.T, d *distant, random *rand.Rand) {
		const limit = 10
		watcher := d.dial()
		history, err := watcher.AddWatch(within(t), "/s", client.Recursive(), client.WithNode())
		must(t, err)
		d.mortals(10, 10*time.Second, random, func(c *client.Client, random *rand.Rand) workStep {
			return holdingFor(time.Duration(random.IntN(300))*time.Millisecond, func(ctx context.Context) (*recipes.Hold, error) {
				return recipes.NewSemaphore(c, "/s", limit).Acquire(ctx, 1+random.IntN(3))
			})
		})
		must(t, holdingFor(0, func(ctx context.Context) (*recipes.Hold, error) {
			return recipes.NewSemaphore(watcher, "/s", limit).Acquire(ctx, limit)
		})(within(t)))
		if grants := checkSemaphoreHistory(t, watcher, "/s", history); grants < 10 { // each death blocks permits for a session timeout
			t.Errorf("only %d grants", grants)
		}
	})
}

func TestRateLimiterKeepsLimitAmongDeaths(t *testing.T) {
	withSeeds(t, func(t *testing.T, d *distant, random *rand.Rand) {
		const rate, burst, seconds = 30, 10, 10
		var taken history.Tokens
		d.mortals(8, seconds*time.Second, random, func(c *client.Client, random *rand.Rand) workStep {
			l := recipes.NewRateLimiter(c, "/r", rate, burst)
			return func(ctx context.Context) error {
				began, n := time.Now(), 1+random.IntN(3)
				allowed, err := l.Allow(ctx, n)
				if !allowed {
					began = time.Now()
					err = l.Wait(ctx, n)
				}
				if err == nil {
					taken.Add(began, n)
				}
				return err
			}
		})
		must(t, taken.Check(rate, burst))
		if total := taken.Total(); total < rate*seconds/2 {
			t.Errorf("only %d tokens", total)
		}
	})
}

// TestQueueDeliversInOrderOfAvailability compares deliveries with a list to which items are appended
// when they become available.
func TestQueueDeliversInOrderOfAvailability(t *testing.T) {
	withSeeds(t, func(t *testing.T, d *distant, random *rand.Rand) {
		type item struct {
			id       string
			attempts int64
			delayed  bool
			worker   *client.Client
			delivery *recipes.Delivery
		}
		c := d.dial()
		q := recipes.NewQueue(c, "/q")
		var list []*item
		for range 100 {
			at := random.IntN(len(list) + 1)
			if at == len(list) || len(list) < 4 {
				delay := time.Duration(random.IntN(2)) * time.Hour
				id, err := q.PutAfter(within(t), delay, nil)
				must(t, err)
				list = append(list, &item{id: id, delayed: delay > 0})
				continue
			}
			switch it, choice := list[at], random.IntN(8); {
			case choice == 0 && it.delivery != nil:
				if err := q.Cancel(within(t), it.id); !errors.Is(err, recipes.ErrHeld) {
					t.Fatalf("cancelling a claimed item: %v", err)
				}
				ack(t, it.delivery)
				list = slices.Delete(list, at, at+1)
			case choice == 0:
				must(t, q.Cancel(within(t), it.id))
				list = slices.Delete(list, at, at+1)
			case it.delayed:
				path := it.id
				if it.attempts > 0 {
					path += fmt.Sprintf("-retry-%010d", it.attempts)
				}
				must(t, c.Delete(within(t), path+"/not-due"))
				it.delayed = false
				list = append(slices.Delete(list, at, at+1), it)
			case it.delivery == nil:
				next := list[slices.IndexFunc(list, func(it *item) bool { return !it.delayed && it.delivery == nil })]
				next.worker = d.dial()
				got, err := recipes.NewQueue(next.worker, "/q").TryTake(within(t))
				must(t, err)
				next.delivery = got
				next.attempts++
				if got.ID() != next.id || got.Attempt() != next.attempts {
					t.Fatalf("got attempt %d of %s, want %+v", got.Attempt(), got.ID(), next)
				}
			case choice < 4:
				must(t, it.delivery.Retry(within(t), time.Hour))
				it.delivery, it.delayed = nil, true
			case choice < 6:
				must(t, c.KillSession(within(t), it.worker.Session().ID))
				it.delivery = nil
			default:
				must(t, it.delivery.Release(within(t)))
				it.delivery = nil
			}
		}
	})
}
