package consensus

import (
	"context"
	"sync/atomic"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/consensus/internal/offers"
	"github.com/coxswain-io/coxswain/internal/consensus/internal/timing"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// offerBacklogMax is the most unacknowledged data that a follower may have in transit when the
// leader makes an offer (see package offers). Reads wait for offered entries to commit, and so for
// that data to arrive, which takes 130 ms on the slowest supported link. The limit does not grow
// with the measured bandwidth: if the bandwidth then dropped, reads would stall for so long that
// clients with short session timeouts would lose their locks.
const offerBacklogMax = 64 << 10

// offerer tells the other voters which entries this leader has synced, so that they can commit them
// without waiting for the leader's commit index. Such a message is an offer; see package offers.
type offerer struct {
	*env
	replica   offers.Replica
	transport *transport.Transport

	leader   offers.Leader
	enabled  atomic.Bool
	withheld atomic.Bool                 // offers would be enabled if the cluster had no observer
	synced   atomic.Pointer[syncedEntry] // last entry of the latest sync that qualifies for an offer
	wake     chan struct{}               // capacity 1
}

type syncedEntry struct {
	term, index uint64
	previous    uint64 // index of the entry that precedes those in the same sync
}

// adapt enables or disables offers for the current conditions. They stay disabled while the cluster
// has an observer, which cannot use them but whose reads would wait for the offered entries.
func (o *offerer) adapt(c timing.Conditions, hasObserver bool) {
	allowed := o.cfg.OfferLevel != 0 && o.cfg.Level() >= o.cfg.OfferLevel
	useful := allowed && c.Leader == o.cfg.ReplicaID && c.Voters <= offers.VotersMax && c.OffersPay(o.cfg.OffersMinRTT)
	o.enabled.Store(useful && !hasObserver)
	o.withheld.Store(useful && hasObserver)
}

// inUse reports whether the leader would currently let its followers commit a small write early.
func (o *offerer) inUse() bool { return o.enabled.Load() && o.followersKeepUp(o.applied.Load()) }

// noteSynced wakes run to offer entries that the log store has just synced, if they qualify. It is
// called by the log store and does not block.
func (o *offerer) noteSynced(entries []raftpb.Entry) {
	last := &entries[len(entries)-1]
	if !o.enabled.Load() || last.IsConfigChange() || len(last.Cmd) == 0 {
		return
	}
	// Raft may not have sent these entries yet, so they would be missing from the followers'
	// backlog. Check their size against the limit here.
	if raftpb.GetEntrySliceSize(entries) <= offerBacklogMax {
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

// followersKeepUp reports whether every responding follower has been sent the log up to index and
// has little of it unacknowledged. One such follower is not enough: if it failed, reads would wait
// until a slower one had received the offered entry.
func (o *offerer) followersKeepUp(index uint64) bool {
	for _, p := range o.pacer.conditions.Load().Peers {
		progress, known := o.transport.Progress(p.ID)
		if !known || progress.Sent < index || progress.Unacknowledged > offerBacklogMax {
			return false
		}
	}
	return true
}

// settle waits until the entries that this replica has offered are applied or its term has ended.
// Before that, Raft's ReadIndex could miss an entry that a follower has already committed. Polling
// is good enough, because barriers rarely use ReadIndex.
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
