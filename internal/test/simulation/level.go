package simulation

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/test/checker/workload"
	"github.com/coxswain-io/coxswain/wire"
)

// raisePauseMax is the longest pause before an attempt to raise the feature level under faults.
const raisePauseMax = 3 * time.Second

// RunRaise is [RunServers] with a raise of the feature level under faults in every run. Its clients
// use queues, quotas and semaphores.
func RunRaise(t *testing.T, cfg Config) *Result {
	return (&serverRun{cfg: cfg, faults: slices.Concat(machineFaults, serverFaults), raise: true}).run(t)
}

// RunStandbyRaise is [RunStandby] on clusters that begin at the previous feature level. The source's
// level rises under faults while the mirror runs, and then the standby's.
func RunStandbyRaise(t *testing.T, cfg Config) *Result { return runStandby(t, cfg, state.LevelFloor) }

// useRecipes runs workload.Recipes, and raises the level afterwards if the faults have prevented it.
func (s *servers) useRecipes(ctx context.Context, cfg workload.Config) error {
	dial, heal := cfg.Dial, cfg.Calm
	cfg.Dial = func(ctx context.Context, i int, cfg client.Config) (*client.Client, error) {
		cfg.User, cfg.Password, cfg.InsecureLogin = superUser, client.NewSecret(superPassword), true // to set quotas
		return dial(ctx, i, cfg)
	}
	cfg.Raised = func() bool { return s.truth.st.Level() == state.LevelNewest }
	cfg.Calm = func() {
		if cfg.Raised() {
			s.count("raised under faults")
		}
		heal()
		s.prepare(state.LevelNewest)
	}
	situations, err := workload.Recipes(ctx, cfg)
	for situation, n := range situations {
		for range n {
			s.count(situation)
		}
	}
	return err
}

// raise raises the source's feature level under faults, and then the standby's.
func (f *failover) raise(ctx context.Context) {
	for _, s := range []site{f.source, f.standby} {
		s.raiseUnderFaults(ctx, state.LevelNewest, f.about(mirrorLasts/4))
	}
	if f.standby.truth.st.Level() == state.LevelNewest && f.record.Phase == wire.MirrorStandby {
		f.count("raised beside a mirror")
	}
}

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
