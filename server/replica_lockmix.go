package server

import (
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// foreignLocksMax limits the lock paths that a mixDetector remembers.
	foreignLocksMax = 4096

	// lockMixFor is how long a [lockMix] is still reported after it was last seen, so that brief
	// overlaps are noticed.
	lockMixFor = 10 * time.Minute
)

// mixDetector finds locks that native clients share with a ZooKeeper library that ignores native
// contenders. At level 15 both could hold the lock at once, and since level 16 Apply rejects the
// library's contenders. It only observes applied changes and is not part of the replicated state.
type mixDetector struct {
	mu      sync.Mutex
	foreign map[string]string // the library that last queued at each lock path
	latest  lockMix
}

// lockMix describes a lock at which a ZooKeeper library ignores a native contender.
type lockMix struct {
	path, library string
	rejection     string // the error detail, if Apply rejected a contender; library is then unset
	seen          time.Time
}

// observe inspects the contenders that a transaction created. The caller holds the state lock.
func (d *mixDetector) observe(tree *znode.Tree, changes []znode.Change) {
	for i := range changes {
		if changes[i].Old != nil || changes[i].New.Stat().Owner == 0 {
			continue
		}
		if c, ok := layout.ParseContender(nodepath.Name(changes[i].Path)); ok {
			d.joined(tree, nodepath.Parent(changes[i].Path), c)
		}
	}
}

func (d *mixDetector) joined(tree *znode.Tree, lock string, c layout.Contender) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c.Library == "" {
		d.check(tree, lock, c)
		return
	}
	if d.foreign == nil || len(d.foreign) >= foreignLocksMax {
		d.foreign = map[string]string{}
	}
	d.foreign[lock] = c.Library
	// Checking only the first contender of each kind keeps Apply independent of the queue length.
	for _, prefix := range layout.LockPrefixes {
		tree.Children(lock, prefix, func(name string, _ *znode.Node) bool {
			first, _ := layout.ParseContender(name)
			d.check(tree, lock, first)
			return false
		})
	}
}

// check records a [lockMix] if the ZooKeeper library that last used lock cannot see contender c.
// The caller holds d.mu.
func (d *mixDetector) check(tree *znode.Tree, lock string, c layout.Contender) {
	library := d.foreign[lock]
	if alias := c.Alias(library); alias != "" && tree.Get(nodepath.Join(lock, alias)) == nil {
		d.latest = lockMix{path: lock, library: library, seen: time.Now()}
		delete(d.foreign, lock) // so that the problem clears once the library stops using the lock
	}
}

// rejected records that Apply rejected a contender with [znode.ReasonLockMix].
func (d *mixDetector) rejected(failure wire.Failure) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.latest = lockMix{path: failure.Path, rejection: failure.Detail, seen: time.Now()}
}

// current returns the latest mix, and reports whether it was seen within lockMixFor or still exists
// in the tree. The caller holds the state lock.
func (d *mixDetector) current(tree *znode.Tree, now time.Time) (lockMix, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.latest.path != "" && now.Sub(d.latest.seen) >= lockMixFor {
		var names []string
		tree.Children(d.latest.path, "", func(name string, _ *znode.Node) bool {
			names = append(names, name)
			return len(names) < wire.PageLimitMax
		})
		d.latest.seen = now
		if layout.IgnoredBy(names) == "" {
			d.latest = lockMix{}
		}
	}
	return d.latest, d.latest.path != ""
}
