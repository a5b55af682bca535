package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/test/checker/workload"
)

// recipeClients make recipeSteps steps in each round, of up to a dozen calls each.
const recipeClients, recipeSteps = 4, 210

// upgrade replaces the servers of Config.Founder with Config.Binary, which keeps their feature level.
func (r *run) upgrade(ctx context.Context) error {
	cluster := r.site.cluster
	if err := r.awaitLevel(ctx, state.LevelFloor); err != nil {
		return err
	}
	for i := range cluster.Len() {
		cluster.Use(i, r.Binary)
		if err := errors.Join(cluster.Stop(i), cluster.Run(i), cluster.WaitReady(ctx, i)); err != nil {
			return err
		}
	}
	return r.awaitLevel(ctx, state.LevelFloor)
}

// awaitLevel waits until all servers are at a feature level.
func (r *run) awaitLevel(ctx context.Context, want state.Level) error {
	for i := 0; i < r.site.cluster.Len(); {
		status, err := r.site.cluster.Status(ctx, i)
		if err == nil && status.Level == uint64(want) {
			i++
		} else if ended := pass(ctx, pollEvery); ended != nil {
			return fmt.Errorf("server %d is at level %d, want %d: %w", i+1, status.Level, want, errors.Join(err, ended))
		}
	}
	return nil
}

func (r *run) raisesIn(round int) bool { return r.Founder != "" && round == 1 }

// raise raises the feature level after a delay, with as many attempts as the faults require. It sets
// raised once the cluster has decided, which may be long before every server knows.
func (r *run) raise(ctx context.Context, delay time.Duration, raised *atomic.Bool) error {
	if err := pass(ctx, delay); err != nil {
		return err
	}
	if err := r.changeMembers(ctx, []string{"level", fmt.Sprint(state.LevelNewest)}); err != nil {
		return err
	}
	raised.Store(true)
	r.Tell("  the level is raised to %d", state.LevelNewest)
	return r.awaitLevel(ctx, state.LevelNewest)
}

func (e episode) fillsDisk() bool {
	return slices.ContainsFunc(e.kinds, func(k Kind) bool { return k.Name == "full" || k.Name == "overfull" })
}

// recipeRound runs workload.Recipes during the faults of round n, which last for about takes, and
// returns the violations. The first round of an upgraded cluster also raises its level.
func (r *run) recipeRound(ctx context.Context, n int, w Work, plan []episode, takes time.Duration) (found []string) {
	var raising sync.WaitGroup
	var raiseErr error
	var raised atomic.Bool
	raised.Store(!r.raisesIn(n))
	if r.raisesIn(n) {
		delay := time.Duration(rand.New(rand.NewPCG(w.Seed, 1)).Int64N(int64(takes)))
		raising.Go(func() { raiseErr = r.raise(ctx, delay, &raised) })
	}
	start := time.Now()
	situations, err := workload.Recipes(ctx, workload.Config{
		// The other load names its subtree after the seed.
		Seed: w.Seed + 1, Clients: recipeClients, Operations: recipeSteps, Root: w.Root, Timeout: sessionTimeout,
		Think: takes * recipeClients / (2 * recipeSteps), // some steps pause again
		Dial:  func(ctx context.Context, _ int, cfg client.Config) (*client.Client, error) { return w.Dial(ctx, cfg) },
		Now:   func() int64 { return int64(time.Since(start)) },
		Calm: func() {
			w.Calm()
			raising.Wait()
		},
		Raised: raised.Load, MayLackSpace: r.MemoryLimit > 0 || slices.ContainsFunc(plan, episode.fillsDisk),
	})
	raising.Wait()
	for name, count := range situations {
		r.summary.Recipes[name] += count
	}
	if raiseErr != nil {
		found = append(found, "raising the level: "+raiseErr.Error())
	}
	if err != nil {
		found = append(found, "recipes: "+err.Error())
	}
	return found
}
