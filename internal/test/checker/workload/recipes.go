package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/recipes"
)

// Recipes uses queues and a semaphore until Operations steps were made or ctx is done, and checks
// their rules F1 to F10. The feature level may rise during the run. Recipes returns how often each
// situation has occurred. Its error is a violation, or a failure that no fault explains.
func Recipes(ctx context.Context, cfg Config) (situations map[string]int, _ error) {
	r := &recipeRun{run: newRun(cfg.withDefaults()), situations: map[string]int{}}
	r.tenants = make([]tenant, r.cfg.Clients)
	return r.situations, r.all(ctx)
}

// recipeRun is one run of Recipes.
type recipeRun struct {
	*run
	tenants []tenant // one per worker

	mu         sync.Mutex
	situations map[string]int
	jobs       []*job // by number
	permits    []*recipes.Hold
}

// A recipeStep is a few calls in the current session of w. ctx bounds them.
type recipeStep func(ctx context.Context, w *worker) error

func (r *recipeRun) all(ctx context.Context) error {
	defer r.drop()
	if err := r.createTop(ctx); err != nil {
		return err
	}
	working, stop := context.WithCancel(ctx)
	defer stop()
	steps := []recipeStep{
		r.addJob, r.addJob, r.addJob, r.consumeBriefly, r.pauseQueue, r.holdPermit, r.useQuota, r.followJob, r.repeatKey, r.keepParent,
	}
	err := r.each(func(w *worker) error {
		for working.Err() == nil && r.take(1) {
			if _, err := r.attempt(working, w, steps[w.random.IntN(len(steps))]); err != nil {
				stop()
				return err
			}
			pause(working, w.random, r.cfg.Think)
		}
		return nil
	})
	r.cfg.Calm()
	if err != nil {
		return err
	}
	ending, cancel := r.afterwards(ctx)
	defer cancel()
	return errors.Join(r.complete(ending, r.host, r.drain, r.checkJobs), r.each(func(w *worker) error {
		return r.complete(ending, w, r.useQuota, r.removeQuota, r.followJob, r.repeatKey)
	}))
}

// attempt runs a step, and reports whether it has finished. A fault may interrupt it without an error.
func (r *recipeRun) attempt(ctx context.Context, w *worker, step recipeStep) (finished bool, _ error) {
	if err := w.ready(ctx); err != nil || w.session == nil {
		return false, err
	}
	defer w.look()
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()
	err := step(ctx, w)
	if isFault(err) {
		return false, nil
	}
	return err == nil, err
}

func isFault(err error) bool { return passes(err) || client.Unknown(err) }

// complete repeats each step until it finishes, and then closes the session of w.
func (r *recipeRun) complete(ctx context.Context, w *worker, steps ...recipeStep) error {
	for i, step := range steps {
		for finished := false; !finished; pause(ctx, w.random, r.cfg.Timeout/100) {
			if ctx.Err() != nil {
				return fmt.Errorf("P12: final step %d does not finish without faults", i+1)
			}
			var err error
			if finished, err = r.attempt(ctx, w, step); err != nil {
				return err
			}
		}
	}
	if w.session == nil {
		return nil
	}
	return w.closes(ctx)
}

func (r *recipeRun) count(situation string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.situations[situation]++
}

// keepParent asks for a persistent node where a container was created as a missing parent.
func (r *recipeRun) keepParent(ctx context.Context, w *worker) error {
	c, raised := w.session.client, r.cfg.Raised()
	parent := fmt.Sprintf("%s/parent-%x", r.top, w.random.Uint64())
	for _, op := range []client.Op{
		client.CreateOp(parent+"/child", nil, client.ContainerParents()), client.CreateOp(parent, nil, client.IfAbsent()), client.DeleteOp(parent + "/child"),
	} {
		if _, err := c.Multi(ctx, op); err != nil {
			return err
		}
	}
	pause(ctx, w.random, r.cfg.Think)
	switch err := c.Delete(ctx, parent); {
	case err == nil && raised:
		r.count("parent kept")
	case !errors.Is(err, client.ErrNoNode):
		return err
	case raised:
		return fmt.Errorf("F10: %s was deleted after its last child", parent)
	default:
		r.count("parent deleted before the raise")
	}
	return nil
}

// permitsMax is the semaphore's limit. The workload never calls SetPermits, so the semaphore's node
// is deleted when its last permit is released.
const permitsMax = 2

func (r *recipeRun) holdPermit(ctx context.Context, w *worker) error {
	hold, err := recipes.NewSemaphore(w.session.client, r.top+"/semaphore", permitsMax).Acquire(ctx, 1)
	if err != nil {
		return err
	}
	r.mu.Lock()
	r.permits = slices.DeleteFunc(append(r.permits, hold), func(h *recipes.Hold) bool { return h.Err() != nil })
	held := len(r.permits)
	r.mu.Unlock()
	if held > permitsMax {
		return fmt.Errorf("F5: %d of %d permits are held", held, permitsMax)
	}
	r.count("permits held")
	pause(ctx, w.random, 4*r.cfg.Think)
	r.mu.Lock()
	r.permits = slices.DeleteFunc(r.permits, func(h *recipes.Hold) bool { return h == hold })
	r.mu.Unlock()
	return hold.Release(ctx)
}
