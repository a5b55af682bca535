package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/testkit"
	"github.com/coxswain-io/coxswain/recipes"
)

// These tests check that independent participants do not take turns, and that competing ones do not
// starve. All sleeps are on virtual time.

// crowd starts n calls, each in its own session, and returns a function that waits for them.
func (d *distant) crowd(n int, call func(context.Context, *client.Client) error) func(context.Context) error {
	clients, errs := make([]*client.Client, n), make([]error, n)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() { clients[i] = d.dial() })
	}
	running.Wait()
	for i, c := range clients {
		running.Go(func() { errs[i] = call(within(d.t), c) })
	}
	return func(context.Context) error {
		running.Wait()
		return errors.Join(errs...)
	}
}

func TestFreePermitsAreGrantedTogether(t *testing.T) {
	testkit.SkipSlow(t)
	onDistantServers(t, func(t *testing.T, d *distant) {
		const callers = 100
		d.takes(0, 6*peerRTT, d.crowd(callers, func(ctx context.Context, c *client.Client) error {
			return errorOf(recipes.NewSemaphore(c, "/s", callers).Acquire(ctx, 1))
		}))
		d.takes(0, 8*peerRTT, d.crowd(callers, func(ctx context.Context, c *client.Client) error {
			return errorOf(recipes.NewSemaphore(c, "/t", callers).TryAcquire(ctx, 1))
		}))
	})
}

func TestNewCounterTakesAdditionsTogether(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		added := d.crowd(30, func(ctx context.Context, c *client.Client) error {
			return errorOf(recipes.NewCounter(c, "/stats/n").Add(ctx, 1))
		})
		must(t, added(within(t)))
		node, err := d.dial().Get(within(t), "/stats/n")
		must(t, err)
		// Callers that conflict queue below the counter, which changes its children.
		if string(node.Data) != "30" || node.Stat.Cversion != 0 {
			t.Errorf("the counter is %s, and its children changed %d times", node.Data, node.Stat.Cversion)
		}
	})
}

func TestWaitersAreWokenTogether(t *testing.T) {
	testkit.SkipSlow(t)
	const waiters = 30
	onDistantServers(t, func(t *testing.T, d *distant) {
		c := d.dial()
		permits, err := recipes.NewSemaphore(c, "/released", waiters).Acquire(within(t), waiters)
		must(t, err)
		raised := recipes.NewSemaphore(c, "/raised", 1)
		must(t, errorOf(raised.Acquire(within(t), 1)))
		writer, err := recipes.NewRWLock(c, "/l").Write(within(t))
		must(t, err)
		must(t, recipes.NewBarrier(c, "/b").Raise(within(t)))
		for _, recipe := range []struct {
			wait    func(context.Context, *client.Client) error
			unblock func(context.Context) error
		}{
			{func(ctx context.Context, c *client.Client) error {
				return errorOf(recipes.NewSemaphore(c, "/released", 0).Acquire(ctx, 1))
			}, permits.Release},
			{func(ctx context.Context, c *client.Client) error {
				return errorOf(recipes.NewSemaphore(c, "/raised", 0).Acquire(ctx, 1))
			}, func(ctx context.Context) error { return raised.SetPermits(ctx, waiters+1) }},
			{func(ctx context.Context, c *client.Client) error {
				return errorOf(recipes.NewRWLock(c, "/l").Read(ctx))
			}, writer.Release},
			{func(ctx context.Context, c *client.Client) error {
				return recipes.NewBarrier(c, "/b").Wait(ctx)
			}, recipes.NewBarrier(c, "/b").Lift},
			{func(ctx context.Context, c *client.Client) error {
				return errorOf(recipes.NewQueue(c, "/q").Take(ctx))
			}, func(ctx context.Context) error {
				return errorOf(c.Multi(ctx, slices.Repeat([]client.Op{recipes.NewQueue(c, "/q").PutOp(nil)}, waiters)...))
			}},
		} {
			served := d.crowd(waiters, recipe.wait)
			time.Sleep(1300 * time.Millisecond) // idle consumers have just polled
			must(t, recipe.unblock(within(t)))
			d.takes(0, 8*peerRTT, served)
		}
	})
}

func TestConflictingUpdatesStarveNobody(t *testing.T) {
	testkit.SkipSlow(t)
	onDistantServers(t, func(t *testing.T, d *distant) {
		for name, update := range map[string]func(context.Context, *client.Client) error{
			"value": func(ctx context.Context, c *client.Client) error {
				_, _, err := recipes.NewValue[int](c, "/v").Update(ctx, func(n int) (int, error) { return n + 1, nil })
				return err
			},
			"config": func(ctx context.Context, c *client.Client) error {
				return errorOf(recipes.NewConfig[int](c, "/c").Set(ctx, 1))
			},
		} {
			counts := d.compete(6, func(c *client.Client) workStep {
				return func(ctx context.Context) error { return update(ctx, c) }
			}, sleeping(time.Minute))
			if slices.Min(counts) < sumOf(counts)/len(counts)/5 {
				t.Errorf("%s: updates: %v", name, counts)
			}
		}
	})
}

func TestTwoPhaseReadsVotesTogether(t *testing.T) {
	onDistantServers(t, func(t *testing.T, d *distant) {
		commit := recipes.NewTwoPhase(d.dial(), "/t")
		participants := make([]string, 100)
		for i := range participants {
			participants[i] = fmt.Sprint(i)
		}
		must(t, commit.Begin(within(t), "id", participants, nil))
		var voting sync.WaitGroup
		for _, p := range participants {
			voting.Go(func() { must(t, commit.Vote(within(t), "id", p, true)) })
		}
		voting.Wait()
		d.takes(0, 6*peerRTT, func(ctx context.Context) error {
			decision, err := commit.Decide(ctx, "id")
			if decision != recipes.Committed {
				t.Errorf("got %q", decision)
			}
			return err
		})
	})
}
