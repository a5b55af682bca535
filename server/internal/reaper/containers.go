package reaper

import (
	"maps"
	"sync"

	"github.com/coxswain-io/coxswain/internal/layout"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/znode"
)

// scanMax bounds the time for which a scan holds the state lock. Containers that are kept remain
// expired, and there can be any number of them.
const scanMax = 10_000

// Timing applies to the containers that ZooKeeper clients use.
type Timing struct {
	GraceMS  int64 // after the last child is deleted
	UnusedMS int64 // without a first child; 0 is unlimited

	// ZooKeeperPort extends the timing to containers from a snapshot, whose users are unknown.
	ZooKeeperPort bool
}

// use is the most demanding kind of client that has used a container.
type use uint8

const (
	native    use = iota
	zooKeeper     // a ZooKeeper client created it, watched its children or owned one
	kazoo         // a kazoo Lock queued in it, and fails for good if it disappears
)

// Containers tracks the users of containers. The zero value is ready for concurrent use. Callers
// hold the state lock; the mutex is a leaf.
type Containers struct {
	mu       sync.Mutex
	uses     map[string]use // by path; omitted if native
	restored znode.Zxid     // containers up to this czxid were not seen being created
	waiting  map[znode.Expiry]waiting
	cursor   znode.ExpiryCursor
	passes   uint64 // completed passes over all expired nodes
}

type waiting struct {
	since session.Mono // when a scan first found the container expired
	pass  uint64       // the latest pass that did
}

// Observe inspects the effects of the command that was just applied to st.
func (c *Containers) Observe(st *state.State, effects []state.Effect) {
	for i := range effects {
		switch e := &effects[i]; e.Kind {
		case state.Imported:
			c.Restored(st)
		case state.Watched:
			c.Watch(st.Tree().Get(e.Detail))
		case state.Changed:
			foreign := effects[len(effects)-1].Kind == state.Replied && st.LastWrite().ZooKeeper
			for j := range e.Changes {
				c.changed(st.Tree(), &e.Changes[j], foreign)
			}
		}
	}
}

func (c *Containers) changed(tree *znode.Tree, change *znode.Change, foreign bool) {
	switch {
	case change.New == nil && change.Old.Kind() == znode.Container:
		c.mu.Lock()
		delete(c.uses, change.Path)
		c.mu.Unlock()
	case !foreign || change.Old != nil:
	case change.New.Kind() == znode.Container:
		c.mark(tree.Get(change.Path), zooKeeper)
	case change.New.Kind() == znode.Ephemeral:
		u := zooKeeper
		if contender, _ := layout.ParseContender(nodepath.Name(change.Path)); contender.Library == layout.Kazoo {
			u = kazoo
		}
		c.mark(tree.Get(nodepath.Parent(change.Path)), u)
	}
}

// Watch records that a ZooKeeper client watches the children of n, which may be nil. It reports
// whether that changes the timing of a container, which the other servers must then be told.
func (c *Containers) Watch(n *znode.Node) bool { return c.mark(n, zooKeeper) }

func (c *Containers) mark(n *znode.Node, u use) (changed bool) {
	if n == nil || n.Kind() != znode.Container {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.uses == nil {
		c.uses = map[string]use{}
	}
	if changed = u > c.uses[n.Path()]; changed {
		c.uses[n.Path()] = u
	}
	return changed
}

// Restored records that st has nodes whose creation was not observed.
func (c *Containers) Restored(st *state.State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.restored = st.Zxid()
	maps.DeleteFunc(c.uses, func(path string, _ use) bool {
		n := st.Tree().Get(path)
		return n == nil || n.Kind() != znode.Container
	})
}

// Expired returns up to limit containers and TTL nodes that should be deleted now. It inspects at
// most scanMax nodes, and the next call continues from there. The delays start when a call first
// finds a container expired, so a new leader restarts them.
func (c *Containers) Expired(st *state.State, t Timing, now session.Mono, limit int) (due []znode.Expiry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	visited := 0
	next := st.Tree().ScanExpired(int64(st.Sessions().Clock()), c.cursor, func(e znode.Expiry, kind znode.Kind) bool {
		if visited++; visited > scanMax || len(due) >= limit {
			return false
		}
		if kind != znode.Container || c.isDue(e, t, now) {
			due = append(due, e)
		}
		return true
	})
	if len(due) >= limit {
		return due // their deletion lets the next call get further
	}
	if c.cursor = next; next == (znode.ExpiryCursor{}) {
		maps.DeleteFunc(c.waiting, func(_ znode.Expiry, w waiting) bool { return w.pass != c.passes })
		c.passes++
	}
	return due
}

// isDue reports whether an expired container has waited long enough. The caller holds c.mu.
func (c *Containers) isDue(e znode.Expiry, t Timing, now session.Mono) bool {
	delayMS := t.GraceMS
	switch u := c.uses[e.Path]; {
	case u == native && (e.Czxid > c.restored || !t.ZooKeeperPort):
		return true
	case u == kazoo, e.Created == 0 && t.UnusedMS == 0:
		return false
	case e.Created == 0:
		delayMS = t.UnusedMS - znode.ContainerUnusedMS
	}
	w, seen := c.waiting[e]
	if !seen {
		w.since = now
	}
	if c.waiting == nil {
		c.waiting = map[znode.Expiry]waiting{}
	}
	c.waiting[e] = waiting{w.since, c.passes}
	return int64(now-w.since) >= delayMS
}
