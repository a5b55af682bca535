package server

import (
	"github.com/coxswain-io/coxswain/internal/etcd/keyspace"
	"github.com/coxswain-io/coxswain/internal/nodepath"
	"github.com/coxswain-io/coxswain/server/state"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// promotions holds the fences of promoted standbys with etcd keys, by path. Earlier revisions may be
// the source's, so the history must not serve them, even once the state has forgotten the mirror.
// It is not stored in snapshots, because loading a snapshot resets the history.
type promotions map[string]znode.Zxid

// observe must follow each [state.State.Step].
func (p promotions) observe(st *state.State) {
	if w := st.LastWrite(); w.Mirror == nil || w.Mirror.Action != wire.MirrorPromote {
		return
	}
	for _, m := range st.Mirrors() {
		if m.Phase != wire.MirrorStandby && keyspace.Encloses(m.Path) {
			p[m.Path] = m.Fence
		}
	}
}

// fenceOf returns the fence of the latest promotion that included path, or 0.
func (p promotions) fenceOf(path string) znode.Zxid {
	fence := p["/"]
	for ; len(p) > 0 && path != "/"; path = nodepath.Parent(path) {
		fence = max(fence, p[path])
	}
	return fence
}
