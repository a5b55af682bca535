package mirror

import (
	"context"
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/wire"
)

// shrinkRest is the pause after a shrink, as a multiple of its duration. Each one reads the whole
// source, and is in vain if the standby is simply too small.
const shrinkRest = 5

// A crowdedError means that part of a copy does not fit beside the nodes that it has yet to replace.
type crowdedError struct {
	error
	at wire.Checkpoint
}

func lacksSpace(err error) bool {
	return errors.Is(err, client.ErrQuotaExceeded) || errors.Is(err, client.ErrNoSpace)
}

// shrink removes from the standby whatever the source no longer holds. No node is then larger than
// its counterpart, so every step of the next copy fits within the source's limits.
func (l *link) shrink(ctx context.Context, source wire.Cluster, at wire.Checkpoint) error {
	began := time.Now()
	if began.Before(l.nextShrink) {
		return nil
	}
	defer func() { l.nextShrink = time.Now().Add(shrinkRest * time.Since(began)) }()
	for from := (wire.Checkpoint{Zxid: at.Zxid, Next: "/"}); !from.Complete(); {
		b, err := l.fetch(ctx, source, from)
		if err != nil || b.To == from { // the source may be resynchronizing itself
			return err
		}
		from = b.To
		b.From, b.Keys = at, nil
		if err := l.apply(ctx, wire.MirrorShrink, b); errors.Is(err, client.ErrUnimplemented) {
			return errors.New("the standby needs feature level 11 to delete outdated nodes first")
		} else if err != nil {
			return err
		}
	}
	return nil
}
