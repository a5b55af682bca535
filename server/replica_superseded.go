package server

import (
	"slices"

	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/core/keyspace"
	"github.com/coxswain-io/coxswain/internal/core/kv"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// After a subtree has moved to another cluster, the copy here is outdated, and this file keeps
// clients from mistaking it for current data. [conn.supersededRead] rejects reads of the subtree.
// The server stays ready, because it may have other data, and cox mirror reset must be able to
// reach it.

// supersededKeys is like [conn.supersededRead] for an etcd keyspace. It returns NoAuth rather than
// NotReached, which in the etcd API means that a future revision was requested.
func (st *store) supersededKeys(v *kv.View) *znode.Error {
	if m := st.Superseded(v.Keys, false); m != nil {
		return &znode.Error{Code: znode.CodeNoAuth, Reason: znode.ReasonReadOnly, Detail: m.ReadOnlyDetail()}
	}
	return nil
}

// publishMoved disconnects the watchers of the subtrees that have moved since the last update,
// whether by an entry or a snapshot. The caller holds the state lock.
func (r *replica) publishMoved() {
	var roots []string
	known, mirrors := r.movedRoots(), r.st.Mirrors()
	for i := range mirrors {
		if m := &mirrors[i]; m.Moved() {
			roots = append(roots, m.Path)
			if !slices.Contains(known, m.Path) {
				r.disconnectWatchers(m)
			}
		}
	}
	if !slices.Equal(roots, known) {
		r.published.moved.Store(roots)
	}
}

func (r *replica) movedRoots() []string {
	roots, _ := r.published.moved.Load().([]string)
	return roots
}

func (r *replica) disconnectWatchers(m *wire.MirrorState) {
	var watchers map[*conn]struct{}
	r.watches.with(func(t *watch.Table[*conn]) {
		watchers = t.WatchersOf(m.Path)
		for c := range r.watches.etcdWatchers {
			if nodepath.Within(keyspace.At(c.home.Load().root).Keys, m.Path) {
				go c.owner.disconnect(wire.CodeBusy, "") // closing a TLS connection can block
			}
		}
	})
	for c := range watchers {
		r.closeConn(c, wire.CodeBusy, m.ReadOnlyDetail())
	}
}
