package watch

import (
	"cmp"
	"iter"
	"sort"

	"github.com/coxswain-io/coxswain/znode"
)

// A keyLog lists all changes to the keys of one etcd keyspace after the zxid floor, oldest first.
// Changes that the ring has evicted are called archived. The others are called recent, and share
// their nodes with the ring.
type keyLog struct {
	dir       string // the keyspace's key directory
	floor     znode.Zxid
	compacted znode.Zxid // clients can no longer ask for earlier revisions

	pages              []*[keyPageLen]keyChange
	base               int // position of the first change of pages[0]
	first, recent, end int // the positions [first, recent) are archived, and [recent, end) recent

	archivedBytes, recentBytes int64 // memory of the archived and of the recent changes; see keyChange.weight
	rank                       int   // index in keyLogs.bySize
}

type keyChange struct {
	zxid     znode.Zxid
	old, new *znode.Node // nil before a create or after a delete; never both
}

func (c *keyChange) entry() entry {
	return entry{zxid: c.zxid, path: cmp.Or(c.new, c.old).Path(), old: c.old, new: c.new}
}

// weight returns the bytes that c retains once it is archived.
func (c *keyChange) weight() int64 { return keyChangeBytes + versionsWeight(c.old, c.new) }

// at returns the change at a position in [first, end).
func (l *keyLog) at(position int) *keyChange {
	i := position - l.base
	return &l.pages[i/keyPageLen][i%keyPageLen]
}

// push adds a recent change.
func (l *keyLog) push(c keyChange) {
	if l.end-l.base == len(l.pages)*keyPageLen {
		l.pages = append(l.pages, new([keyPageLen]keyChange))
	}
	*l.at(l.end) = c
	l.end++
	l.recentBytes += c.weight()
}

// archiveThrough marks the changes up to transaction zxid as archived.
func (l *keyLog) archiveThrough(zxid znode.Zxid) {
	for ; l.recent < l.end && l.at(l.recent).zxid <= zxid; l.recent++ {
		bytes := l.at(l.recent).weight()
		l.recentBytes -= bytes
		l.archivedBytes += bytes
	}
}

// dropBefore removes the archived changes that precede transaction zxid.
func (l *keyLog) dropBefore(zxid znode.Zxid) {
	for l.first < l.recent && l.at(l.first).zxid < zxid {
		c := l.at(l.first)
		l.floor = c.zxid
		l.archivedBytes -= c.weight()
		*c = keyChange{} // release the nodes
		l.first++
		if l.first-l.base == keyPageLen {
			l.pages[0] = nil
			l.pages, l.base = l.pages[1:], l.first
		}
	}
}

// after returns the position of the first change after transaction zxid.
func (l *keyLog) after(zxid znode.Zxid) int {
	return l.first + sort.Search(l.end-l.first, func(i int) bool { return l.at(l.first+i).zxid > zxid })
}

// since iterates over the transactions after zxid.
func (l *keyLog) since(zxid znode.Zxid) iter.Seq2[znode.Zxid, iter.Seq[znode.Change]] {
	return func(yield func(znode.Zxid, iter.Seq[znode.Change]) bool) {
		first := l.after(zxid)
		var current znode.Zxid
		changes := func(yield func(znode.Change) bool) {
			for at := first; at < l.end && l.at(at).zxid == current; at++ {
				if e := l.at(at).entry(); !yield(e.change()) {
					return
				}
			}
		}
		for first < l.end {
			current = l.at(first).zxid
			if !yield(current, changes) {
				return
			}
			for first < l.end && l.at(first).zxid == current {
				first++
			}
		}
	}
}
