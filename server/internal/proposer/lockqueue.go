package proposer

import (
	"strings"
	"time"

	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/znode"
)

const (
	// lockTurn is a lower bound on the time to pass a lock to the next contender, which takes a
	// commit.
	lockTurn = 500 * time.Microsecond
	// A contender is delayed only if at least lockTurnsMin others are ahead of it. In a shorter
	// queue it could miss its turn.
	lockTurnsMin = 4
	// At most lockTurnsMax contenders count toward the delay, because those ahead may give up.
	lockTurnsMax = 16
)

// MayJoinLockQueue reports whether ops may create a lock contender, judging only by the first path.
// It needs no state, so callers use it as a cheap test before [LockQueueDelay].
func MayJoinLockQueue(ops []znode.Op) bool {
	return len(ops) > 0 && strings.HasSuffix(ops[0].Path, layout.LockPrefix)
}

// LockQueueDelay returns how long a write may be delayed so that it shares a log entry with another
// write. The result is 0 unless the write only joins a long queue of lock contenders. Such a client
// must wait anyway, and fewer entries let the queue advance faster.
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
