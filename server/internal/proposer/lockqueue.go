package proposer

import (
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/layout"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	lockTurn     = 500 * time.Microsecond // lower bound for a lock handoff, which needs a commit
	lockTurnsMin = 4                      // in a shorter queue a delayed contender could miss its turn
	lockTurnsMax = 16                     // bounds the delay if the contenders ahead give up
)

// MayJoinLockQueue reports whether ops may create a lock contender, judging only by the first path.
// It needs no state, so callers use it as a cheap test before [LockQueueDelay].
func MayJoinLockQueue(ops []znode.Op) bool {
	return len(ops) > 0 && strings.HasSuffix(ops[0].Path, layout.LockPrefix)
}

// LockQueueDelay returns how long a write may be deferred to share an entry with another write.
// Only contenders that join a long lock queue qualify: they must wait anyway, and fewer entries let
// the queue advance faster.
func LockQueueDelay(tree *znode.Tree, ops []znode.Op) time.Duration {
	least := lockTurnsMax
	for i := range ops {
		op := &ops[i]
		if op.Kind == znode.OpRead {
			continue
		}
		lock, joins := strings.CutSuffix(op.Path, "/"+layout.LockPrefix)
		if !joins || op.Kind != znode.OpCreate || op.Mode != znode.ModeEphemeralSequential {
			return 0
		}
		ahead := 0
		tree.Children(lock, layout.LockPrefix, func(name string, _ *znode.Node) bool {
			if strings.HasPrefix(name, layout.LockPrefix) {
				ahead++
				return ahead < least
			}
			return false
		})
		least = ahead
	}
	if least < lockTurnsMin || len(ops) == 0 {
		return 0
	}
	return time.Duration(least) * lockTurn
}
