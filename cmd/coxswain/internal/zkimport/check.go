package zkimport

import (
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
)

// Check rereads all nodes from ZooKeeper and compares them with c. It returns the first nodes that
// differ (no more than most), the total number that differ, and the number of deleted nodes. Other
// goroutines may read c meanwhile. Watches do not report ACL changes, so only Check detects those.
func (r *Reader) Check(c *Copy, most int) (first []Problem, count, deleted int, err error) {
	if err := r.sync(); err != nil {
		return nil, 0, 0, err
	}
	found, seen := list{most: most}, 0
	r.read("/")
	err = r.run(func(op jute.Op, path string, code jute.Code, answer *jute.Response) error {
		// Skip nodes that were deleted, and unreadable ones, which are not in the copy.
		if code == jute.CodeNoNode || code == jute.CodeNoAuth {
			return nil
		}
		if code != jute.CodeOK {
			return code
		}
		if op == jute.OpGetChildren {
			r.readAll(path, answer.Names)
			return nil
		}
		s, n := &answer.Stat, r.nodes[path]
		if s.NumChildren > 0 {
			r.ask(jute.OpGetChildren, path)
		}
		if n != nil {
			seen++
		}
		switch {
		case c.skips(path):
		case n == nil && s.Owner == 0:
			found.add(path, "was created in ZooKeeper after the copy")
		case n != nil && (n.Czxid != s.Czxid || n.Mzxid != s.Mzxid || n.Created != created(s) || n.Aversion != counter(s.Aversion)):
			found.add(path, "has changed in ZooKeeper since it was copied")
		}
		return nil
	})
	slices.SortFunc(found.first, func(a, b Problem) int { return nodepath.Compare(a.Path, b.Path) })
	return found.first, found.count, len(r.nodes) - seen, err
}
