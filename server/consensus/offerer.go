package consensus

import (
	"context"
	"sync/atomic"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/server/consensus/internal/offers"
	"github.com/coxswain-io/coxswain/server/consensus/internal/timing"
	"github.com/coxswain-io/coxswain/server/consensus/transport"
)

// offerBacklogMax bounds the bytes that must still reach a follower before an offer is committed,
// and so before a read completes. Sending that much takes 130 ms on the slowest supported link. The
// limit does not grow with the measured bandwidth: if the bandwidth dropped, reads would stall for
// long enough that clients with short session timeouts lose their locks.
const offerBacklogMax = 64 << 10

// offerer offers the entries that a leader has synced to the other voters; see package offers.
type offerer struct {
	*env
	replica   offers.Replica
	transport *transport.Transport

	leader   offers.Leader
	enabled  atomic.Bool
	withheld atomic.Bool                 // offers would be enabled if the cluster had no observer
	synced   atomic.Pointer[syncedEntry] // last entry of the latest sync that can be offered
	wake     chan struct{}               // capacity 1
}

type syncedEntry struct {
	term, index uint64
	previous    uint64 // index of the entry that precedes those in the same sync
}

// adapt starts or stops offers. An observer cannot use them, and its reads would wait for them.
func (o *offerer) adapt(c timing.Conditions, hasObserver bool) {
	allowed := o.cfg.OfferLevel != 0 && o.cfg.Level() >= o.cfg.OfferLevel
	useful := allowed && c.Leader == o.cfg.ReplicaID && c.Voters <= offers.VotersMax && c.OffersPay(o.cfg.OffersMinRTT)
	o.enabled.Store(useful && !hasObserver)
	o.withheld.Store(useful && hasObserver)
}

// inUse reports whether a small write would be offered now.
func (o *offerer) inUse() bool { return o.enabled.Load() && o.followersKeepUp(o.applied.Load()) }

// noteSynced is called by the log store, and does not block.
func (o *offerer) noteSynced(entries []raftpb.Entry) {
	last := &entries[len(entries)-1]
	if !o.enabled.Load() || last.IsConfigChange() || len(last.Cmd) == 0 {
		return
	}
	if raftpb.GetEntrySliceSize(entries) <= offerBacklogMax { // Raft may not have sent them yet
		o.synced.Store(&syncedEntry{term: last.Term, index: last.Index, previous: entries[0].Index - 1})
		trySend(o.wake, struct{}{})
	}
}

// run offers newly synced entries to the other voters until the log closes.
func (o *offerer) run() {
	for {
		select {
		case <-o.wake:
		case <-o.closing:
			return
		}
		last := o.synced.Load()
		if !o.followersKeepUp(last.previous) {
			continue
		}
		offer, voters := o.leader.Make(&o.replica, last.term, last.index)
		for _, id := range voters {
			o.transport.Offer(id, offer)
		}
	}
}

// followersKeepUp reports whether every follower will soon have the log up to index. One follower
// is not enough: if it failed, reads would wait for the other to reach the offer.
func (o *offerer) followersKeepUp(index uint64) bool {
	for _, p := range o.pacer.conditions.Load().Peers {
		progress, known := o.transport.Progress(p.ID)
		if !known || progress.Sent < index || progress.Unacknowledged > offerBacklogMax {
			return false
		}
	}
	return true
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
