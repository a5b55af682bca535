package gateway

import (
	"context"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/wire"
)

// checkWaitMax is how long a schema check waits for its namespace's turn.
const checkWaitMax = 2 * time.Second

// schemaChecks lets each namespace run one schema check at a time, so that it cannot occupy more
// than one core, and waits only for its own checks.
type schemaChecks struct {
	turns sync.Map // by namespace, a channel with one slot
}

// runner returns the function for [recipes.WithCheckRunner].
func (s *schemaChecks) runner(namespace string) func(context.Context, func() error) error {
	return func(ctx context.Context, check func() error) error {
		stored, _ := s.turns.LoadOrStore(namespace, make(chan struct{}, 1))
		turn := stored.(chan struct{})
		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
			return check()
		case <-time.After(checkWaitMax):
			return problem.Of(wire.CodeBusy, "too many schema checks are in progress in this namespace; retry later or use another server")
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
