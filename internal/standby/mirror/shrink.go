package mirror

import (
	"context"
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/wire"
)

// After [link.shrink] has run, it does not run again for shrinkRest times as long as it took. Each
// run may read the whole source, and achieves nothing if the standby is simply too small.
const shrinkRest = 5

// A noCapacityError means that a batch of a resynchronization does not fit in the standby, which
// still holds old nodes that later batches would replace or delete.
type noCapacityError struct {
	error
	from, to wire.Checkpoint // the batch's checkpoints
}

func lacksSpace(err error) bool {
	return errors.Is(err, client.ErrQuotaExceeded) || errors.Is(err, client.ErrNoSpace)
}

// shrink makes room in the target after a batch did not fit. From the target's nodes that sort
// after that batch, it removes whatever the source no longer holds. No node is then larger than its
// counterpart in the source, so the rest of the copy fits within the source's limits.
func (l *link) shrink(ctx context.Context, source wire.Cluster, full *noCapacityError) error {
	began := time.Now()
	if began.Before(l.nextShrink) {
		return nil
	}
	defer func() { l.nextShrink = time.Now().Add(shrinkRest * time.Since(began)) }()
	from := full.to
	if full.from == l.shrunkAt {
		// The same batch still does not fit after a complete shrink. The batch may itself be
		// outdated, so compare the whole subtree with the source's current state this time.
		from.Next = "/"
	}
	for !from.Complete() {
		b, err := l.fetch(ctx, source, from)
		// Stop if the fetch made no progress, which can happen while the source is itself a standby
		// that is resynchronizing.
		if err != nil || b.To == from {
			return err
		}
		from = b.To
		b.From, b.Keys = full.from, nil
		if err := l.apply(ctx, wire.MirrorShrink, b); err != nil {
			return err
		}
	}
	l.shrunkAt = full.from
	return nil
}
