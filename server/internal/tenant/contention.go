package tenant

import (
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/session"
)

const (
	// halfLife is the decay period of a tenant's load.
	halfLife = 500 * time.Millisecond

	// activeFor is how long a tenant is protected after its last write.
	activeFor = 3 * time.Second

	// A tenant becomes light when the busiest has lightRatio times its load, and stays light down
	// to evenRatio. The gap is needed because scheduling itself lowers the ratio.
	lightRatio = 16
	evenRatio  = 3
)

// Contention detects when a light writer shares the log with a much busier one. It observes applied
// writes, so servers also notice each other's clients. The zero value is ready to use.
type Contention struct {
	light atomic.Int32 // number of light tenants

	// Owned by the caller of Observe.
	tenants   map[tenantKey]*activity
	bySession map[session.ID]*activity // a cache, cleared on each decay
	busiest   int
	decayed   time.Duration
}

// tenantKey identifies a namespace, or a session that has none.
type tenantKey struct {
	namespace string
	session   session.ID
}

type activity struct {
	load  int
	last  time.Duration
	light bool
}

// Present reports whether there is contention. It is safe for concurrent use.
func (c *Contention) Present() bool { return c.light.Load() > 0 }

// Observe records an applied write of the given [Cost].
func (c *Contention) Observe(now time.Duration, id session.ID, cost int, namespaceOf func(session.ID) string) {
	if c.tenants == nil {
		c.tenants, c.bySession = map[tenantKey]*activity{}, map[session.ID]*activity{}
	}
	if now-c.decayed >= halfLife {
		c.decay(now)
	}
	a := c.bySession[id]
	if a == nil {
		key := tenantKey{namespace: namespaceOf(id)}
		if key.namespace == "" {
			key.session = id
		}
		if a = c.tenants[key]; a == nil {
			a = new(activity)
			c.tenants[key] = a
		}
		c.bySession[id] = a
	}
	a.load, a.last = a.load+cost, now
	c.busiest = max(c.busiest, a.load)
	c.setLight(a, a.load*lightRatio <= c.busiest || a.light && a.load*evenRatio < c.busiest)
}

func (c *Contention) decay(now time.Duration) {
	halvings := (now - c.decayed) / halfLife
	c.busiest, c.decayed = c.busiest>>halvings, now
	clear(c.bySession)
	for key, a := range c.tenants {
		if a.load >>= halvings; now-a.last > activeFor {
			c.setLight(a, false)
			delete(c.tenants, key)
		}
	}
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
