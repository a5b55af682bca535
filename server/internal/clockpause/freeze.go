package clockpause

import (
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/session"
)

// FreezeGrace suspends session expiry while the cluster is frozen to hand its data back to
// ZooKeeper. If the hand-back is aborted, expiry stays suspended for as long as the freeze lasted,
// because clients back off for about as long as an outage has lasted.
type FreezeGrace struct{ left session.Mono }

func (g *FreezeGrace) Check(phase migration.Phase, elapsed session.Mono) bool {
	if phase == migration.Frozen {
		g.left = min(g.left+elapsed, session.MaxTimeoutMS)
	} else {
		g.left = max(g.left-elapsed, 0)
	}
	return g.left > 0
}
