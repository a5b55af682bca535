package consensus

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
)

// env is what all parts of a [Log] share: the configuration, the lifetime, Raft itself and the
// replica's progress. Each part names its further dependencies in its own fields.
type env struct {
	// Immutable after Open.
	cfg        Config
	founders   int    // number of initial members; 0 if this replica joined later
	joins      bool   // this replica was not an initial member
	beginning  uint64 // index of the restored initial state, or 0 if the log began empty
	recovered  bool   // the initial state came from a Survivor
	leadership *leadership
	pacer      *pacer
	stats      *stats
	closing    chan struct{}   // closed when Close begins
	ctx        context.Context // canceled when Close begins

	raft    raftHost
	losses  losses
	ready   atomic.Bool   // a read barrier has completed, so the log has been replayed
	applied atomic.Uint64 // log index that the machine has reached
}

func (e *env) leads() bool { return e.leadership.view().leader == e.cfg.ReplicaID }

func (e *env) isClosing() bool {
	select {
	case <-e.closing:
		return true
	default:
		return false
	}
}

// pause waits between two attempts. It returns early if ctx is done or the log closes, which the
// caller must check.
func (e *env) pause(ctx context.Context) {
	select {
	case <-time.After(retryTicks * e.cfg.Tick):
	case <-ctx.Done():
	case <-e.closing:
	}
}

// withHost runs a blocking Dragonboat call, limited to the time that one commit may take.
func (e *env) withHost(ctx context.Context, call func(context.Context, *dragonboat.NodeHost) error) error {
	return e.withHostFor(ctx, e.pacer.commitTimeout(0, 0), call)
}

// withHostFor is like withHost with another limit. A leader change cancels the call, because the
// request is probably lost.
func (e *env) withHostFor(ctx context.Context, limit time.Duration, call func(context.Context, *dragonboat.NodeHost) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	go func(v *view) {
		_, _ = e.awaitChange(ctx, v, limit)
		cancel()
	}(e.leadership.view())
	err := ErrClosed
	e.raft.use(func(host *dragonboat.NodeHost) { err = call(ctx, host) })
	return err
}
