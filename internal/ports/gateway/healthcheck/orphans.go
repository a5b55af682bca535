package healthcheck

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/network/addr"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/inprocess"
)

// An orphan is a service instance whose session has lost its server. Only the session's client can
// reattach the session. Until it does, or the session expires, a gateway runs the session's health
// checks and writes the results with its own permissions.
const (
	// adoptEvery is how often a gateway looks for orphans. It equals the shortest interval that a
	// health check can have.
	adoptEvery = time.Second

	// handoverMax is the time, from when a check starts on this server, during which a late write
	// from the server that previously ran the check may still be applied.
	handoverMax = 2 * callMax
)

// AdoptOrphans runs the health checks of the instances that list returns, and charges them to
// memory. It returns when the runner is closing.
func (c *Runner) AdoptOrphans(list func() []inprocess.Orphan, memory *budget.Pool) {
	var adopted map[inprocess.Orphan]context.CancelFunc
	for sleep.For(c.closing, adoptEvery) == nil {
		previous := adopted
		adopted = map[inprocess.Orphan]context.CancelFunc{}
		for _, o := range list() {
			if stop := previous[o]; stop != nil {
				adopted[o] = stop
				delete(previous, o)
			} else if !c.Has(Key{o.Session, o.Path}) {
				adopted[o] = c.adopt(o, memory)
			}
		}
		for _, stop := range previous {
			stop()
		}
	}
}

func (c *Runner) adopt(o inprocess.Orphan, memory *budget.Pool) (stop context.CancelFunc) {
	ctx, stop := context.WithCancel(c.closing)
	c.clients.Go(func() {
		holder := memory.NewHolder("", nil)
		defer holder.Close()
		// Charge the check's memory at priority Always, which cannot fail. The memory limit was
		// already checked when the instance registered.
		_ = holder.Charge(Bytes, budget.Always)
		c.runOrphan(ctx, o)
	})
	return stop
}

// runOrphan runs o's health check until ctx is done. If this server cannot probe the instance, it
// leaves the health unchanged. The exception is an instance whose login is no longer valid, which
// is marked critical without a probe.
func (c *Runner) runOrphan(ctx context.Context, o inprocess.Orphan) {
	var spec Spec
	if json.Unmarshal([]byte(o.Check), &spec) != nil {
		return
	}
	plan, err := spec.Plan()
	if err != nil {
		return
	}
	outOfReach := !plan.Reports && (c.prober == nil || o.Remote && targetsLoopback(&spec))
	if outOfReach && o.Authorized {
		return
	}
	k := &runningCheck{Key: Key{o.Session, o.Path}, plan: plan}
	for next := k.firstDelay(); sleep.For(ctx, next) == nil; {
		next = plan.Every
		health := c.assess(ctx, k, !o.Authorized)
		if health.note == Forbidden {
			return
		}
		if c.writeOrphan(ctx, k, health) != nil {
			next = min(next, checkRetry)
		}
	}
}

// targetsLoopback reports whether a check probes the machine that runs it.
func targetsLoopback(spec *Spec) bool {
	u, err := url.Parse(cmp.Or(spec.HTTP, "tcp://"+spec.TCP))
	return err == nil && addr.IsLoopback(strings.ToLower(u.Hostname()))
}

// writeOrphan writes an instance's health if it has changed and the session is still detached.
func (c *Runner) writeOrphan(ctx context.Context, k *runningCheck, health assessment) error {
	// Do not store the result after a cancellation, which may itself have made the probe fail.
	if ctx.Err() != nil {
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, callMax)
	defer cancel()
	return c.asGateway(ctx, func(cl *client.Client) error {
		return k.setHealth(ctx, cl, health, func(ctx context.Context, ops ...client.Op) ([]client.Result, error) {
			if err := k.checkSession(ctx, cl, func(e client.SessionEntry) bool { return !e.Attached }); err != nil {
				return nil, err
			}
			return cl.Multi(ctx, ops...)
		})
	})
}
