package server

import (
	"github.com/coxswain-io/coxswain/internal/budget"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
	"github.com/coxswain-io/coxswain/server/watch"
)

// watchClass decides which limits apply to a change of watches.
type watchClass struct {
	priority budget.Priority
	exempt   bool // from --max-watches and the namespace's watch limit

	// held counts the client's watches. If it is nil, the change neither earns nor uses headroom.
	held func(*watch.Table[*conn]) int
	// headroom is called at a limit, and may be nil. See conn_watchheadroom.go.
	headroom func() (watches int, eligible bool)
}

var (
	newWatch      = watchClass{priority: budget.Ordinary}
	ownWatch      = watchClass{priority: budget.Resume, exempt: true}
	restoredWatch = watchClass{priority: budget.Restore, exempt: true}
)

// addWatches calls f with the watch table locked, and reports a rejection.
func (c *caller) addWatches(class watchClass, f func(watch.Adder[*conn]) error) (err error) {
	c.watches.with(func(t *watch.Table[*conn]) {
		terms := watch.Terms{
			Group: c.principal.Membership().WatchGroup(), Exempt: class.exempt,
			Charge: func(bytes int) error { return c.chargeWatches(bytes, class.priority) },
		}
		err = f(t.Under(terms))
		switch err.(type) {
		case nil:
			if class.held != nil {
				c.admittedWatches = max(c.admittedWatches, class.held(t))
			}
		case *watch.Full, *watch.GroupFull, *budget.Full:
			if c.fitsWatchHeadroom(t, class) {
				class.priority = max(class.priority, budget.Contend)
				terms.Exempt = true
				err = f(t.Under(terms))
			}
		}
	})
	switch err.(type) {
	case *watch.Full:
		c.refused("watches", err.Error())
	case *budget.Full:
		c.refusedForMemory(err)
	case *watch.GroupFull:
		c.refusedInNamespace(tenant.Watches, err.Error())
	default:
		if err == watch.ErrTooMany {
			c.refused("watches_per_connection", err.Error())
		}
	}
	return err
}

// fitsWatchHeadroom reports whether c may add one watch beyond a limit. The caller has locked t.
func (c *caller) fitsWatchHeadroom(t *watch.Table[*conn], class watchClass) bool {
	if class.headroom == nil {
		return false
	}
	headroom, eligible := class.headroom()
	return eligible && class.held(t) < c.admittedWatches+headroom
}

// chargeWatches sets the memory of c's watches. Those that return get what was kept for absent ones,
// even if the pool has shrunk. The caller holds the watch table's lock.
func (c *caller) chargeWatches(bytes int, priority budget.Priority) error {
	bytes -= bytes % budget.Quantum // as the pool does
	absent, growth := &c.watches.absent, int64(bytes-c.chargedWatches)
	err := c.holder.Charge(c.fixedBytes+bytes, priority)
	if err != nil && priority >= budget.Restore {
		kept := absent.Measure(c.budget.Held(budget.Resident))
		if growth <= kept {
			err = c.holder.Charge(c.fixedBytes+bytes, budget.Always)
		}
	}
	if err != nil {
		return err
	}
	if growth > 0 {
		absent.Take(growth)
	} else if !c.sessionEnded.Load() {
		absent.Leave(-growth)
	}
	c.chargedWatches = bytes
	return nil
}
