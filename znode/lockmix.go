package znode

import (
	"cmp"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/schema/feature"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
)

// admitContender is called before a ZooKeeper client's node n is added below lock. It rejects a
// library's contender that would not wait for a native one, or for a lock-delay. Otherwise it returns
// the version of lock to use as the parent.
//
// A native contender needs no such check, because it waits for those of all libraries.
func (t *Tree) admitContender(txn *Txn, lock, n *Node) (*Node, *Error) {
	if !txn.ZooKeeper || n.Kind() != Ephemeral {
		return lock, nil
	}
	c, ok := layout.ParseContender(n.Name())
	reject := func(detail string) (*Node, *Error) {
		detail = cmp.Or(c.Library, "ZooKeeper") + " clients would ignore " + detail
		err := &Error{Code: CodeBadArguments, Reason: ReasonLockMix, Path: lock.at.path, Detail: detail}
		return lock, t.rejectSince(txn, feature.LockMixes, "a ZooKeeper client joined a lock whose native holder or lock-delay it may ignore", err)
	}
	switch {
	case !ok:
	case t.hasLockDelay(lock):
		return reject("this lock's lock-delay; stop using one, and delete any child " + layout.MarkName + " that a lost holder has left")
	case c.Library != "" && t.hasHiddenContender(lock, c):
		return reject("a native holder or waiter; in the native clients, " + layout.MixAdvice(c.Library))
	case !txn.Rules.Has(feature.LockMixes):
	case c.Library == "":
		// A handwritten ZooKeeper recipe uses a native name. How other ZooKeeper clients treat it is
		// up to them.
		n.setRole(roleZooKeeper)
		n.hash = n.contentHash() + n.metaHash()
	case c.Library == layout.Kazoo && lock.Kind() == Container && !lock.hasRole(roleKazoo):
		return t.addRole(lock, roleKazoo), nil
	}
	return lock, nil
}

// hasLockDelay reports whether a lock-delay is running, or would follow the loss of the holder.
func (t *Tree) hasLockDelay(lock *Node) bool {
	delay := t.Get(nodepath.Join(lock.at.path, layout.DelayName))
	if delay != nil && delay.Kind() == TTL {
		return true
	}
	mark := t.Get(nodepath.Join(lock.at.path, layout.MarkName))
	return mark != nil && mark.Kind() == Persistent && mark.data.len() > 0
}

// hasHiddenContender reports whether lock has a native contender that excludes c, and that c's
// library cannot see.
func (t *Tree) hasHiddenContender(lock *Node, c layout.Contender) bool {
	return slices.ContainsFunc(layout.LockPrefixes, func(prefix string) (hidden bool) {
		if layout.AliasPrefix(c.Library, prefix) == "" || c.Shared && prefix == layout.ReadPrefix {
			return false
		}
		t.Children(lock.at.path, prefix, func(name string, child *Node) bool {
			other, ok := layout.ParseContender(name)
			if ok && other.Prefix == prefix && child.Kind() == Ephemeral && !child.hasRole(roleZooKeeper) {
				hidden = t.Get(nodepath.Join(lock.at.path, other.Alias(c.Library))) == nil
			}
			return !hidden && strings.HasPrefix(name, prefix)
		})
		return hidden
	})
}
