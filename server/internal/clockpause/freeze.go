package clockpause

import (
	"github.com/coxswain-io/coxswain/internal/migration"
	"github.com/coxswain-io/coxswain/session"
)

// FreezeGrace suspends session expiry during a freeze. If the hand-back to ZooKeeper is aborted, it
// suspends expiry for the same time again, because clients back off for about as long as an outage
// has lasted.
type FreezeGrace struct{ left session.Mono }

func (g *FreezeGrace) Check(phase migration.Phase, elapsed session.Mono) bool {
	if phase == migration.Frozen {
		g.left = min(g.left+elapsed, session.MaxTimeoutMS)
	} else {
		g.left = max(g.left-elapsed, 0)
	}
	return g.left > 0
}
