package watch

import (
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/znode"
)

// breaksMax is the most history breaks that a ring tracks. To make room for another, the two oldest
// are merged into one that applies to all paths.
const breaksMax = 256

// A historyBreak records that in the subtree at root, zxids before first may come from another
// cluster, as after a restore or failover (H-2).
type historyBreak struct {
	root  string
	first znode.Zxid
}

// Break records a break in the history of the subtree at root: the ring no longer covers that
// subtree for zxids before first. first must not decrease between calls. Break requires the
// exclusive state lock.
func (r *Ring) Break(root string, first znode.Zxid) {
	if root == "/" && first >= r.newest {
		r.Reset(first)
		r.breaks = nil
	} else if last := len(r.breaks) - 1; last >= 0 && r.breaks[last].root == root {
		r.breaks = r.breaks[:last] // the many parts of an import must not crowd out other breaks
	} else if len(r.breaks) == breaksMax {
		r.breaks = r.breaks[1:]
		r.breaks[0].root = "/"
	}
	r.breaks = append(r.breaks, historyBreak{root, first})
	r.keys.forgetBelow(root, first)
	r.broken++
}

// Conceal makes the earlier contents of the subtree at root unreadable, after the latest transaction
// has removed their protection. It breaks the history at the subtree's last change, so that a mirror
// or listing that has passed that change continues. Conceal requires the exclusive state lock.
func (r *Ring) Conceal(root string) {
	first := r.floor
	for p := r.end; p != r.first; p-- {
		e := r.at(p - 1)
		revealsNothing := e.path == root && e.new == nil && !e.old.HasSettings()
		if nodepath.Within(e.path, root) && !revealsNothing {
			first = e.zxid
			break
		}
	}
	r.keys.forgetBelow(root, r.newest)
	r.Break(root, max(first, r.Start("/"))) // breaks must stay in order
}

// Start returns the zxid at which the history of the subtree at path begins after its latest break,
// or 0 if it has had none.
func (r *Ring) Start(path string) (first znode.Zxid) {
	for _, b := range r.breaks {
		if nodepath.Overlap(b.root, path) {
			first = b.first
		}
	}
	return first
}

// Break makes the watchers of the subtree at root read it again, after transaction zxid has changed
// its nodes' zxids. Persistent watches get a Gap, and one-shot watches on existing nodes fire. Watches
// that are not live yet get their Gap from [Table.Step], which requires [Ring.Break].
func (t *Table[W]) Break(root string, zxid znode.Zxid, lookup Lookup, deliver func(W, Notification)) {
	changed := func(path string) (znode.Stat, bool) {
		stat, exists := lookup(path)
		if nodepath.Within(path, root) {
			stat.Mzxid, stat.Pzxid = zxid, zxid
		}
		return stat, exists
	}
	t.resync(root, zxid-1, zxid, lookup, changed, deliver)
}
