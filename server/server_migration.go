package server

import (
	"context"
	"fmt"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/core/migration"
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/wire"
)

// Migration returns this replica's view of the migration from ZooKeeper. Like CurrentMigration and
// Migrate, it exists for the coxswain command.
func (s *Server) Migration() migration.State { return s.replica.migration() }

// CurrentMigration is like Migration, but linearizable. It needs no quorum once the migration has
// reached a final phase.
func (s *Server) CurrentMigration(ctx context.Context) (migration.State, error) {
	for !s.Migration().Phase.Final() && !s.freshness.awaitCurrent() {
		if sleep.For(ctx, periodicEvery) != nil {
			return migration.State{}, fmt.Errorf("%w: %s", wire.CodeNoQuorum, s.freshness.noQuorum())
		}
	}
	return s.Migration(), nil
}

// Migrate commits a step of the migration and returns its result. It waits for a quorum until ctx
// is done. If it gives up, the step may still be applied later.
func (s *Server) Migrate(ctx context.Context, c *migration.Command) error {
	if err := s.Ready(ctx); err != nil {
		return err
	}
	refusal := make(chan string, 1)
	s.replica.migrations.Store(c.ID, refusal)
	defer s.replica.migrations.Delete(c.ID)
	var step state.Batch
	step.Migrate(c)
	step.SetCapacity(s.resources.capacity())
	if err := s.submit(ctx, &step); err != nil {
		return err
	}
	select {
	case text := <-refusal:
		if text == "" {
			return nil
		}
		return migration.Refusal(text)
	default: // a snapshot skipped the entry
		return migration.ErrOutdated
	}
}
