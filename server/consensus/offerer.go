package consensus

import (
	"context"
	"sync/atomic"

	"github.com/coxswain-io/coxswain/server/consensus/internal/offers"
	"github.com/coxswain-io/coxswain/server/consensus/internal/timing"
	"github.com/coxswain-io/coxswain/server/consensus/transport"
)

// offerer offers the entries that a leader has synced to the other voters; see package offers.
type offerer struct {
	*env
	replica   offers.Replica
	transport *transport.Transport

	leader  offers.Leader
	enabled atomic.Bool
	synced  atomic.Pointer[syncedEntry] // the latest
	wake    chan struct{}               // capacity 1
}

type syncedEntry struct{ term, index uint64 }

// adapt starts or stops offers.
func (o *offerer) adapt(c timing.Conditions) {
	allowed := o.cfg.OfferLevel != 0 && o.cfg.Level() >= o.cfg.OfferLevel
	o.enabled.Store(allowed && c.Leader == o.cfg.ReplicaID && c.Voters <= offers.VotersMax && c.OffersPay())
}

// noteSynced is called by the log store, and does not block.
func (o *offerer) noteSynced(term, index uint64) {
	if o.enabled.Load() {
		o.synced.Store(&syncedEntry{term, index})
		trySend(o.wake, struct{}{})
	}
}

// run returns when the log closes.
func (o *offerer) run() {
	for {
		select {
		case <-o.wake:
		case <-o.closing:
			return
		}
		last := o.synced.Load()
		offer, voters := o.leader.Make(&o.replica, last.term, last.index)
		for _, id := range voters {
			o.transport.Offer(id, offer)
		}
	}
}

// settle waits until a ReadIndex of this replica would include what it has offered so far. It polls,
// because barriers rarely use ReadIndex.
func (o *offerer) settle(ctx context.Context) error {
	for latest := o.leader.Latest(); !latest.Settled(o.replica.Term(), o.applied.Load()); o.pause(ctx) {
		if o.isClosing() {
			return ErrClosed
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}
