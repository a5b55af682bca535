package server

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/coxswain-io/coxswain/health"
	"github.com/coxswain-io/coxswain/internal/core/watch"
)

// watchersMax limits the number of watchers listed in a response to a peer or a client. At up to
// 300 bytes per watcher, the list fits into wire.ReplyFrameMax.
const watchersMax = 12_000

// clusterWatchers holds the watchers of each server that has reported them.
type clusterWatchers = map[uint64]health.Watchers

func (m *monitor) pollWatchers(ctx context.Context) clusterWatchers {
	all := clusterWatchers{uint64(m.me): m.ownWatchers()}
	for id, text := range m.raft.PeerWatchers(ctx) {
		var w health.Watchers
		if json.Unmarshal(text, &w) == nil {
			all[id] = w
		}
	}
	return all
}

func (m *monitor) ownWatchers() (w health.Watchers) {
	m.conns.mu.Lock()
	sessions := maps.Clone(m.conns.bySession)
	m.conns.mu.Unlock()
	m.watches.with(func(t *watch.Table[*conn]) {
		for id, c := range sessions {
			if watches, bytes := t.Usage(c); watches > 0 {
				w.List = append(w.List, health.Watcher{Session: uint64(id), Watches: watches, Bytes: bytes})
			}
		}
		for c := range m.watches.etcdWatchers {
			member := c.principal.Membership()
			w.List = append(w.List, health.Watcher{
				Watches: c.watched.Len(), Bytes: c.watchBytes(), Addr: c.addr().String(), User: member.User, Namespace: member.Namespace.Name,
			})
		}
	})
	slices.SortFunc(w.List, func(a, b health.Watcher) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return largest(w, watchersMax)
}

func (m *monitor) encodedWatchers() []byte {
	text, _ := json.Marshal(m.ownWatchers()) // marshaling these types cannot fail
	return text
}

func largest(w health.Watchers, n int) health.Watchers {
	return health.Watchers{List: w.List[:min(n, len(w.List))], Truncated: w.Truncated || len(w.List) > n}
}
