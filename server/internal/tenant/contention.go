package tenant

import (
	"maps"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/session"
)

const (
	// halfLife is the interval at which each tenant's recorded load is halved.
	halfLife = 500 * time.Millisecond

	// activeFor is how long after its last write a session or namespace still counts as a writer.
	activeFor = time.Second

	// A tenant counts as a light writer once the busiest tenant has lightRatio times its load, and
	// until that ratio drops to evenRatio. With a single threshold, scheduling would lower the
	// ratio and so turn itself off.
	lightRatio = 16
	evenRatio  = 3
)

// Contention detects when a light writer shares the log with a much busier one. It observes applied
// writes, so servers also notice each other's clients. The zero value is ready to use.
type Contention struct {
	light atomic.Int32 // number of light sessions and namespaces

	// Owned by the caller of Observe and Forget.
	sessions       map[session.ID]*activity
	namespaces     map[string]*activity
	busiestSession int // highest load of a session within any namespace
	busiestTenant  int // highest load of a namespace, or of a session outside namespaces
	decayed        time.Duration
}

type activity struct {
	load  int
	last  time.Duration
	light bool

	namespace *activity // the session's namespace; nil if there is none
}

// Present reports whether there is contention. It is safe for concurrent use.
func (c *Contention) Present() bool { return c.light.Load() > 0 }

// Observe records an applied write of the given [Cost].
func (c *Contention) Observe(now time.Duration, id session.ID, cost int, namespaceOf func(session.ID) string) {
	if now-c.decayed >= halfLife {
		c.decay(now)
	}
	a := c.sessions[id]
	if a == nil {
		a = c.track(id, namespaceOf(id))
	}
	if a.namespace == nil {
		c.charge(a, now, cost, &c.busiestTenant)
		return
	}
	c.charge(a.namespace, now, cost, &c.busiestTenant)
	c.charge(a, now, cost, &c.busiestSession) // also detect contention within a namespace
}

// Forget drops the record of a session that has ended, so that it no longer counts as a light
// writer.
func (c *Contention) Forget(id session.ID) {
	if a := c.sessions[id]; a != nil {
		c.setLight(a, false)
		delete(c.sessions, id)
	}
}

func (c *Contention) track(id session.ID, namespace string) *activity {
	if c.sessions == nil {
		c.sessions, c.namespaces = map[session.ID]*activity{}, map[string]*activity{}
	}
	if namespace != "" && c.namespaces[namespace] == nil {
		c.namespaces[namespace] = new(activity)
	}
	c.sessions[id] = &activity{namespace: c.namespaces[namespace]}
	return c.sessions[id]
}

func (c *Contention) charge(a *activity, now time.Duration, cost int, busiest *int) {
	a.load, a.last = a.load+cost, now
	*busiest = max(*busiest, a.load)
	c.setLight(a, a.load*lightRatio <= *busiest || a.light && a.load*evenRatio < *busiest)
}

func (c *Contention) decay(now time.Duration) {
	halvings := (now - c.decayed) / halfLife
	c.busiestSession, c.busiestTenant, c.decayed = 0, 0, now
	age := func(a *activity) (idle bool) {
		a.load >>= halvings
		idle = now-a.last > activeFor
		c.setLight(a, a.light && !idle)
		switch {
		case idle:
			// Leave an idle writer out of the maximum. Otherwise its own next write would look
			// light compared with its old load.
		case a.namespace != nil:
			c.busiestSession = max(c.busiestSession, a.load)
		default:
			c.busiestTenant = max(c.busiestTenant, a.load)
		}
		return idle
	}
	maps.DeleteFunc(c.sessions, func(_ session.ID, a *activity) bool { return age(a) })
	maps.DeleteFunc(c.namespaces, func(_ string, a *activity) bool { return age(a) })
}

func (c *Contention) setLight(a *activity, light bool) {
	switch {
	case light && !a.light:
		c.light.Add(1)
	case !light && a.light:
		c.light.Add(-1)
	}
	a.light = light
}
