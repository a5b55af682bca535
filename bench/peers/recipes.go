package main

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/bench/load"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

const jobsPerWorker = 4

// A recipe is the measurement of a recipe row. Contend.java knows Curator's version by its name.
type recipe struct {
	name         string
	participants int
	measure      func(context.Context, *contest) (load.Result, error)
}

// A contest is the participants of one measurement on our cluster.
type contest struct {
	cluster          *coxswain
	clients          []*client.Client
	path             string
	warmup, duration time.Duration
}

func newRecipePath() string { return "/recipe-" + rand.Text() }

func (c *comparison) measureRecipe(ctx context.Context, cluster load.Cluster, r row) (result load.Result, err error) {
	defer func() { result.Target = cluster.Name() }()
	warmup, duration := warmupStretch*c.warmup, c.duration
	if z, ok := cluster.(*zooKeeper); ok {
		return z.contend(ctx, r.recipe, warmup, duration)
	}
	t := &contest{cluster.(*coxswain), make([]*client.Client, r.recipe.participants), newRecipePath(), warmup, duration}
	defer func() { err = errors.Join(err, t.close(ctx)) }()
	if err := t.each(func(i int) (err error) {
		t.clients[i], err = client.Dial(ctx, client.Config{Servers: []string{t.cluster.addr(i % cluster.Len())}})
		return err
	}); err != nil {
		return load.Result{}, err
	}
	return r.recipe.measure(ctx, t)
}

// each runs f for all participants at once.
func (t *contest) each(f func(i int) error) error {
	errs := make([]error, len(t.clients))
	var running sync.WaitGroup
	for i := range t.clients {
		running.Go(func() { errs[i] = f(i) })
	}
	running.Wait()
	return errors.Join(errs...)
}

func (t *contest) close(ctx context.Context) error {
	t.clients = slices.DeleteFunc(t.clients, func(c *client.Client) bool { return c == nil })
	closeErr := t.each(func(i int) error { return t.clients[i].Close(ctx) })
	c, err := t.cluster.Dial(ctx, 0)
	if err != nil {
		return err
	}
	return errors.Join(closeErr, c.DeleteTree(ctx, t.path), c.Close(ctx))
}

// A stepMaker returns what one participant repeats.
type stepMaker func(context.Context, *contest, *client.Client) (step func() error)

// repeating counts the steps that end after the warm-up. The slowest may be any of them.
func repeating(newStep stepMaker) func(context.Context, *contest) (load.Result, error) {
	return func(ctx context.Context, t *contest) (load.Result, error) {
		ctx, stop := context.WithCancel(ctx) // a deadline would make Wait fail early
		defer stop()
		defer time.AfterFunc(t.warmup+t.duration, stop).Stop()
		warm := time.Now().Add(t.warmup)
		rates, slowest := make([]float64, len(t.clients)), make([]time.Duration, len(t.clients))
		err := t.each(func(i int) error {
			for step := newStep(ctx, t, t.clients[i]); ; {
				began := time.Now()
				err := step()
				slowest[i] = max(slowest[i], time.Since(began))
				switch {
				case ctx.Err() != nil:
					return nil
				case err != nil:
					return err
				case time.Now().After(warm):
					rates[i] += 1 / t.duration.Seconds()
				}
			}
		})
		result := load.Result{Figures: map[string]float64{"slowest_ms": slices.Max(slowest).Seconds() * 1000, "least_per_second": slices.Min(rates)}}
		for _, rate := range rates {
			result.PerSecond += rate
		}
		return result, err
	}
}

func queueStep(ctx context.Context, t *contest, c *client.Client) func() error {
	q := recipes.NewQueue(c, t.path)
	put := q.PutOp([]byte{0})
	if _, err := c.Multi(ctx, slices.Repeat([]client.Op{put}, jobsPerWorker)...); err != nil {
		return func() error { return err }
	}
	return func() error {
		job, err := q.Take(ctx)
		if err == nil {
			_, err = job.Ack(ctx, put)
		}
		return err
	}
}

func semaphoreStep(ctx context.Context, t *contest, c *client.Client) func() error {
	return func() error {
		permit, err := recipes.NewSemaphore(c, t.path, len(t.clients)/2).Acquire(ctx, 1)
		if err != nil {
			return err
		}
		return permit.Release(ctx)
	}
}

func counterStep(ctx context.Context, t *contest, c *client.Client) func() error {
	counter := recipes.NewCounter(c, t.path)
	return func() error {
		_, err := counter.Add(ctx, 1)
		return err
	}
}

func barrierStep(ctx context.Context, t *contest, c *client.Client) func() error {
	return func() error {
		member, err := recipes.NewDoubleBarrier(c, t.path, len(t.clients)).Enter(ctx)
		if err != nil {
			return err
		}
		return member.Leave(ctx)
	}
}

func allowStep(ctx context.Context, t *contest, c *client.Client) func() error {
	limiter := recipes.NewRateLimiter(c, t.path, 1000, 1000)
	return func() error {
		if allowed, err := limiter.Allow(ctx, 1); !allowed {
			return errors.Join(errors.New("denied with tokens to spare"), err)
		}
		return nil
	}
}

func waitStep(ctx context.Context, t *contest, c *client.Client) func() error {
	limiter := recipes.NewRateLimiter(c, t.path, 50, 12)
	return func() error { return limiter.Wait(ctx, 1) }
}

func measureFreePermits(ctx context.Context, t *contest) (load.Result, error) {
	began := time.Now()
	err := t.each(func(i int) error {
		_, err := recipes.NewSemaphore(t.clients[i], t.path, len(t.clients)).Acquire(ctx, 1)
		return err
	})
	return load.Result{Figures: map[string]float64{"slowest_ms": time.Since(began).Seconds() * 1000}}, err
}

func measureBesideDelayed(ctx context.Context, t *contest) (load.Result, error) {
	const items, perTransaction = 100_000, 250
	t.warmup = 0 // the CPU time must be that of the counted jobs
	alone, err := t.microsPerJob(ctx)
	if err != nil {
		return load.Result{}, err
	}
	fillErr := t.each(func(i int) error {
		var ops []client.Op
		for n := 1; n <= items/len(t.clients); n++ {
			put, err := recipes.NewQueue(t.clients[i], t.path).PutAfterOps("", time.Hour, nil)
			ops = append(ops, put...)
			if err == nil && n%perTransaction == 0 {
				_, err = t.clients[i].Multi(ctx, ops...)
				ops = nil
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	if err := errors.Join(fillErr, settle(t.cluster.PID(0))); err != nil {
		return load.Result{}, err
	}
	beside, err := t.microsPerJob(ctx)
	return load.Result{Figures: map[string]float64{"alone_us": alone, "beside_us": beside}}, err
}

func (t *contest) microsPerJob(ctx context.Context) (float64, error) {
	var pids []int
	for i := range t.cluster.Len() {
		pids = append(pids, t.cluster.PID(i))
	}
	before, beforeErr := load.CPUSeconds(pids)
	result, err := repeating(queueStep)(ctx, t)
	after, afterErr := load.CPUSeconds(pids)
	return (after - before) * 1e6 / max(result.PerSecond*t.duration.Seconds(), 1), errors.Join(beforeErr, err, afterErr)
}
