package recipes

import (
	"context"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/internal/clientside/retrylog"
)

// queuePollInterval is how often waiting consumers poll for items, at the cost of one local
// read each. Only the first waiting consumer watches the items, so this interval bounds how
// long an item waits if that consumer has died.
const queuePollInterval = time.Second

// takeOrWait blocks until it has claimed an item.
func (t *taker) takeOrWait(ctx context.Context) ([]*Delivery, error) {
	jobs, err := retryFrozen(ctx, "take", t.path, t.proxy == nil, func() ([]*Delivery, error) {
		ctx := withSharedGrace(ctx)
		if jobs, err := t.take(ctx); jobs != nil || err != nil {
			return jobs, err
		}
		return t.await(ctx)
	})
	return jobs, failedWaiting(t.c, "take", t.path, err)
}

// await joins the consumers' wait queue and blocks until it claims an item.
func (t *taker) await(ctx context.Context) ([]*Delivery, error) {
	entered, err := t.joinLine(ctx, nodepath.Join(t.path, consumersName), takePrefix, nil)
	if err != nil {
		return nil, err
	}
	me := entered.contenders[0]
	if !entered.alone {
		if jobs, err := t.awaitTurn(ctx, me, entered.lineCzxid); jobs != nil || err != nil {
			withdraw(ctx, t.c, entered.contenders)
			return jobs, err
		}
	}
	t.place = &me
	defer func() {
		if t.place != nil {
			t.place = nil
			withdraw(ctx, t.c, entered.contenders) // lets the next consumer watch for items
		}
	}()
	// Set the watch before reading so that no item is missed. It also covers the consumers' wait
	// queue, and so detects deletion of this consumer's node.
	changes, err := t.c.AddWatch(ctx, t.path, client.Recursive())
	if err != nil {
		return nil, err
	}
	defer changes.Close()
	for {
		var jobs []*Delivery
		stopWaking := wake(ctx, t.c, me.line, t.consumersWithItems(ctx, me))
		err := retryThrottled(ctx, "take", t.path, t.proxy == nil, func() (err error) {
			jobs, err = t.take(ctx)
			return err
		})
		stopWaking()
		if err == nil && jobs == nil {
			err = t.awaitChange(ctx, me, changes)
		}
		if err != nil || jobs != nil {
			return jobs, err
		}
	}
}

// awaitChange blocks the first consumer until there may be an item to take or a schedule to run.
func (t *taker) awaitChange(ctx context.Context, me contender, changes *client.PersistentWatch) error {
	var scheduled <-chan time.Time
	if !t.nextRun.IsZero() {
		scheduled = time.After(min(time.Until(t.nextRun), scheduleRecheck))
	}
	for {
		select {
		case e, open := <-changes.C():
			switch {
			case !open:
				return changes.Err()
			case e.Type == client.EventDeleted && e.Path == me.path:
				return me.lossError(t.c)
			case t.concerns(e):
				return nil
			}
		case <-scheduled:
			return nil
		case <-ctx.Done():
			return contextError(ctx)
		}
	}
}

// consumersWithItems returns the consumers that me, the first consumer, should wake: one of the
// consumers queued behind me for each free item beyond those that me will take. It ignores read
// errors, because the caller's own attempt to take an item will report them.
func (t *taker) consumersWithItems(ctx context.Context, me contender) []client.Child {
	line, _, _ := t.c.Exists(ctx, me.line, local)
	if line.NumChildren <= wakeMin {
		return nil
	}
	free, _, _ := t.free(ctx, t.count+int(line.NumChildren)-1)
	if len(free)-t.count < wakeMin {
		return nil
	}
	page, _ := t.c.ChildrenPage(ctx, me.line, me.name, min(len(free)-t.count, linePageMax), local, client.WithStats())
	return page.Children
}

// awaitTurn waits until me is the first consumer, and then returns nil. While waiting it also polls
// for items, and returns early if it claims one. Polling is needed because only the first consumer
// watches the items, and a dead consumer stays first until its session expires.
func (t *taker) awaitTurn(ctx context.Context, me contender, line client.Zxid) ([]*Delivery, error) {
	var running sync.WaitGroup
	defer running.Wait()
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	first, woken := make(chan error, 1), make(chan struct{}, 1)
	running.Go(func() {
		w := waiter{c: t.c, me: me}
		err := w.wait(waiting, waitForPrevious, func(ctx context.Context, path string) (bool, error) {
			passed, err := w.awaitNode(ctx, path)
			if w.own == nil {
				signal(woken)
			}
			return passed, err
		})
		w.close()
		first <- err
	})
	p := poller{group: pollGroup{me.owner, line, me.line}}
	defer p.leave()
	var failures retrylog.Streak
	for {
		select {
		case err := <-first:
			return nil, err
		case <-woken:
		case <-time.After(queuePollInterval):
			if !p.mayPoll() {
				continue
			}
		}
		// An outage does not fail a waiting Take.
		jobs, err := t.take(patience.Endless(ctx))
		if jobs != nil || err != nil && !client.Retryable(err) {
			return jobs, err
		}
		failures.Note("take", t.path, err)
	}
}

// concerns reports whether there may be an item to take after an event.
func (q *Queue) concerns(e client.Event) bool {
	switch e.Type {
	case client.EventCreated: // only a new item or schedule counts, not a claim or a consumer
		return nodepath.Parent(e.Path) == q.items()
	case client.EventDeleted: // deleting a claim or a delay node frees its item
		return nodepath.Parent(nodepath.Parent(e.Path)) == q.items()
	}
	return e.Type == client.EventGap
}
