package simulation

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
)

// raisePauseMax is the longest pause before an attempt to raise the feature level under faults.
const raisePauseMax = 3 * time.Second

// chooseLevels picks the feature levels at which a run starts and ends. Most runs model a new
// cluster, some an upgrade, and a few a cluster whose level was never raised.
func chooseLevels(rng *rand.Rand) (first, last state.Level) {
	switch percent := rng.IntN(100); {
	case percent < 75:
		return state.LevelNewest, state.LevelNewest
	case percent < 95:
		return state.LevelFloor, state.LevelNewest
	}
	return state.LevelFloor, state.LevelFloor
}

// prepare raises the feature level of a healthy cluster and waits until every server has applied it.
func (s *servers) prepare(to state.Level) bool {
	ctx, cancel := context.WithTimeout(context.Background(), healthyWithin)
	defer cancel()
	for _, n := range s.members() {
		if err := n.do(func(in *instance) error { return serverOf(in).RaiseLevel(ctx, uint64(to)) }); err != nil {
			s.fail("raising server %d to level %d: %v", n.id, to, err)
		}
	}
	return !s.failed()
}

// raiseUnderFaults tries to raise the feature level after each pause, until it succeeds or ctx is
// canceled.
func (s *servers) raiseUnderFaults(ctx context.Context, to state.Level, pause time.Duration) {
	for s.truth.st.Level() < to && wait(ctx, pause) {
		attempt, cancel := context.WithTimeout(ctx, raisePauseMax)
		// The server may be down or partitioned.
		_ = s.anyNode().do(func(in *instance) error { return serverOf(in).RaiseLevel(attempt, uint64(to)) })
		cancel()
	}
}
