package watch

import (
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// Notification is one event for one watcher.
type Notification struct {
	Event wire.Event // without Stat and Data; Watch is 0 for one-shot watches
	Root  string     // the path of a persistent watch

	// Node is the node right after the change, if Options requests its stat or data. It is nil for
	// Deleted, ChildrenChanged and Gap. It may be retained. If Options requests no data, it may lack
	// the data and stat: see [Notification.Stat].
	Node    *znode.Node
	stat    *znode.Stat
	Options wire.WatchOptions

	// Subject is the node version whose ACL governs the event; for a deletion, the last version. If
	// it is nil, the current node at the path applies, if any.
	Subject *znode.Node

	// Change is a sequence number, starting at 1, that identifies the change. If several watches
	// match one change, their notifications have the same number. The zxid cannot serve this
	// purpose, because a transaction can change a node twice.
	Change uint64
}

// Stat returns the stat of Node, which must not be nil.
func (t *Notification) Stat() znode.Stat {
	if t.stat != nil {
		return *t.stat
	}
	return t.Node.Stat()
}

// Bytes estimates the size of the event's frame.
func (t *Notification) Bytes() int {
	n := notificationBytes + len(t.Event.Path)
	if t.Node != nil && t.Options&wire.WithData != 0 {
		n += len(t.Node.Data())
	}
	return n
}
