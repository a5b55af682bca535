package workload

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
	"github.com/coxswain-io/coxswain/recipes"
)

// tenantNodes is a tenant's quota. It leaves a few nodes free after populate.
const tenantNodes = 16

// A tenant is a worker's subtree with a quota. It is populated in one step, and filled in the next.
type tenant struct {
	dir       string // the populated directory, or empty if there is none
	failedJob string // its ID
}

func (r *recipeRun) tenantRoot(w *worker) string { return fmt.Sprint(r.top, "/tenant-", w.index) }

func (r *recipeRun) setQuota(ctx context.Context, w *worker, nodes int64) error {
	return admin.ChangeQuota(ctx, w.session.client, r.tenantRoot(w), func(q *access.Quota) { q.Nodes.Hard = nodes })
}

func (r *recipeRun) removeQuota(ctx context.Context, w *worker) error { return r.setQuota(ctx, w, 0) }

// useQuota takes the worker's tenant to its next state. After a fault it starts again in a new
// directory, because interrupted writes may still take effect in the old one.
func (r *recipeRun) useQuota(ctx context.Context, w *worker) error {
	t := &r.tenants[w.index]
	if t.dir == "" {
		return r.populate(ctx, w, t)
	}
	defer func() { *t = tenant{} }()
	return r.fill(ctx, w, t)
}

// populate creates an idle queue, a failed job with its error, and a container parent with data.
func (r *recipeRun) populate(ctx context.Context, w *worker, t *tenant) error {
	c, dir := w.session.client, fmt.Sprintf("%s/%x", r.tenantRoot(w), w.random.Uint64())
	if _, err := c.Multi(ctx, client.DeleteTreeOp(r.tenantRoot(w))); err != nil && !errors.Is(err, client.ErrNoNode) {
		return err
	}
	if _, err := c.Multi(ctx, client.CreateOp(dir, nil, client.Parents()),
		client.CreateOp(dir+"/parent/child", nil, client.ContainerParents()), client.SetOp(dir+"/parent", []byte("kept"))); err != nil {
		return err
	}
	if err := r.setQuota(ctx, w, tenantNodes); err != nil {
		return err
	}
	idle, failing := recipes.NewQueue(c, dir+"/idle"), recipes.NewQueue(c, dir+"/failing")
	id, err := idle.Put(ctx, nil)
	if err == nil {
		err = idle.Cancel(ctx, id)
	}
	if err == nil {
		id, err = failing.Put(ctx, nil)
	}
	if err != nil {
		return err
	}
	d, err := failing.TryTake(ctx)
	if err != nil {
		return err
	}
	defer d.Release(ctx) // if Fail fails
	if err := d.Fail(ctx, errJob); err != nil {
		return err
	}
	*t = tenant{dir: dir, failedJob: id}
	return nil
}

// fill creates nodes until the quota rejects one. By then the idle queue and the job's error must
// have given way, but neither the job nor the emptied parent with its data.
func (r *recipeRun) fill(ctx context.Context, w *worker, t *tenant) error {
	c := w.session.client
	failing := recipes.NewQueue(c, t.dir+"/failing")
	before, err := failing.Failures(ctx, t.failedJob)
	if err == nil {
		err = c.Delete(ctx, t.dir+"/parent/child")
	}
	for created := 0; err == nil; created++ {
		if created > tenantNodes {
			return fmt.Errorf("F3: %s has taken more nodes than its quota", t.dir)
		}
		_, _, err = c.Create(ctx, t.dir+"/filler-", nil, client.Sequential())
	}
	if !errors.Is(err, client.ErrQuotaExceeded) {
		return err
	}
	after, err := failing.Failures(ctx, t.failedJob)
	if err != nil {
		return err
	}
	if len(after) > 0 {
		return fmt.Errorf("F3: the quota has rejected a write, although the error of %s could give way", t.failedJob)
	}
	if len(before) > 0 { // a cluster that lacks space may have dropped it already
		r.count("job error evicted")
	}
	_, idle, err := c.Exists(ctx, t.dir+"/idle/items")
	if err != nil {
		return err
	}
	if idle {
		return fmt.Errorf("F3: the quota has rejected a write, although %s/idle could give way", t.dir)
	}
	if _, err = c.Get(ctx, t.dir+"/parent"); errors.Is(err, client.ErrNoNode) {
		return fmt.Errorf("F4: %s/parent was deleted with its data", t.dir)
	}
	if err == nil {
		err = failing.Cancel(ctx, t.failedJob)
	}
	if errors.Is(err, client.ErrNoNode) {
		return fmt.Errorf("F3: the failed job %s was evicted", t.failedJob)
	}
	if err != nil {
		return err
	}
	r.count("quota filled")
	return nil
}
