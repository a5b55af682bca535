package consensus

import (
	"fmt"
	"reflect"
	"sync"

	"github.com/lni/dragonboat/v4"
)

// electionTimer changes the election timeout of a running replica.
//
// Dragonboat fixes the timeout when a replica starts and offers no call to change it. Restarting
// the replica would replay its log, and injecting ticks would corrupt the clock behind request
// deadlines. So this type writes private fields, under the mutex that guards them.
type electionTimer struct {
	mu                           *sync.Mutex
	elapsed, timeout, randomized *uint64 // in ticks
}

// newElectionTimer returns the election timer of the replica on host, or nil if the replica has
// already stopped because it was removed. It fails if Dragonboat's private fields differ from those
// of the version in go.mod.
func newElectionTimer(host *dragonboat.NodeHost) (t *electionTimer, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("unsupported Dragonboat version (%v); build with the version in coxswain's go.mod", p)
		}
	}()
	node, running := privateField[sync.Map](host, "mu", "shards").Load(uint64(shardID))
	if !running {
		return nil, nil
	}
	return &electionTimer{
		mu:         privateField[sync.Mutex](node, "raftMu"),
		elapsed:    privateField[uint64](node, "p", "raft", "electionTick"),
		timeout:    privateField[uint64](node, "p", "raft", "electionTimeout"),
		randomized: privateField[uint64](node, "p", "raft", "randomizedElectionTimeout"),
	}, nil
}

// privateField returns the address of a nested field. It panics unless the field has type T.
func privateField[T any](root any, path ...string) *T {
	v := reflect.ValueOf(root)
	for _, name := range path {
		v = reflect.Indirect(v).FieldByName(name)
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Interface().(*T)
}

// set changes the timeout. The replica campaigns after timeout*(1+stagger) ticks without hearing
// from a leader. With a stagger of 0 it keeps the random offset that Dragonboat chose, scaled to
// the new timeout.
func (t *electionTimer) set(timeout uint64, stagger float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := *t.timeout
	if *t.elapsed < old {
		// The timer has not expired yet, so keep it below the new timeout too. Dragonboat panics if
		// a leader is past its timeout when a vote request arrives.
		*t.elapsed = min(*t.elapsed, timeout-1)
	}
	*t.timeout, *t.randomized = timeout, min((*t.randomized*timeout+old/2)/old, 2*timeout)
	if stagger > 0 {
		*t.randomized = timeout + uint64(stagger*float64(timeout))
	}
}

// expire makes the replica campaign at its next tick. Dragonboat then draws a new timeout.
func (t *electionTimer) expire() {
	t.mu.Lock()
	defer t.mu.Unlock()
	*t.randomized = 1
}
