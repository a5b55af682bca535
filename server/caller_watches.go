package server

import (
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/server/internal/tenant"
)

// watchClass determines which limits apply when watches are added.
type watchClass struct {
	priority budget.Priority
	exempt   bool // --max-watches and the namespace's watch limit do not apply

	// held returns the client's watch count. If held is nil, the added watches do not raise
	// caller.admittedWatches, and headroom must be nil too.
	held func(*watch.Table[*conn]) int
	// headroom, if not nil, is called when a limit is reached. It returns how many extra watches
	// the client may hold, and whether this watch qualifies. See conn_watchheadroom.go.
	headroom func() (watches int, eligible bool)
}

var (
	newWatch      = watchClass{priority: budget.Ordinary}
	ownWatch      = watchClass{priority: budget.Resume, exempt: true}
	restoredWatch = watchClass{priority: budget.Restore, exempt: true}
)

// addWatches calls f with the watch table locked, to add watches under the limits of class. If f
// fails at a limit, addWatches records the rejection and returns the error.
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

// chargeWatches sets the memory charged for c's watches. Restored watches may use the memory
// reserved for recently removed watches, even if the pool has since shrunk. The caller holds the
// watch table's lock.
func (c *caller) chargeWatches(bytes int, priority budget.Priority) error {
	bytes -= bytes % budget.Quantum // round down, as the pool does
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
