package consensus

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/internal/consensus/internal/timing"
	"github.com/coxswain-io/coxswain/internal/consensus/peerquery"
	"github.com/coxswain-io/coxswain/internal/consensus/transport"
)

// peers holds the latest measurements of the other members. It is safe for concurrent use.
type peers struct {
	mu   sync.Mutex
	byID map[uint64]*probedPeer
}

type probedPeer struct {
	stop  context.CancelFunc
	rtt   timing.Median
	floor timing.Floor
	last  transport.Sample
}

// track calls start for each member that is not probed yet, and stops probing former members.
func (p *peers) track(ctx context.Context, members map[uint64]string, start func(context.Context, uint64, string)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, peer := range p.byID {
		if members[id] == "" {
			peer.stop()
			delete(p.byID, id)
		}
	}
	for id, name := range members {
		if p.byID[id] == nil {
			ctx, stop := context.WithCancel(ctx)
			p.byID[id] = &probedPeer{stop: stop}
			start(ctx, id, name)
		}
	}
}

func (p *peers) record(id uint64, s transport.Sample) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if peer := p.byID[id]; peer != nil {
		if !s.Connected.Equal(peer.last.Connected) { // the member may have moved
			peer.floor = timing.Floor{}
		}
		peer.floor.Add(s.RTT)
		peer.rtt.Add(s.RTT)
		peer.last = s
	}
}

// rtt returns the round-trip time to a member, or 0 if it has never responded.
func (p *peers) rtt(id uint64) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if peer := p.byID[id]; peer != nil {
		return peer.rtt.Value()
	}
	return 0
}

// info returns what a member last reported, or the zero value. It must not be modified.
func (p *peers) info(id uint64) *peerquery.Info {
	p.mu.Lock()
	defer p.mu.Unlock()
	if peer := p.byID[id]; peer != nil && peer.last.Answer.Info != nil {
		return peer.last.Answer.Info
	}
	return new(peerquery.Info)
}

// responding returns the members that responded recently, sorted by ID.
func (p *peers) responding(now time.Time) (all []timing.Peer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(p.byID)) {
		if peer := p.byID[id]; now.Sub(peer.last.Sent) < sampleValidFor+2*peer.last.RTT {
			info := peer.last.Answer.Info
			all = append(all, timing.Peer{
				ID: id, RTT: peer.rtt.Value(), BaseRTT: peer.rtt.Min(), Floor: peer.floor.Value(),
				Sync: info.Sync, Rank: info.LeaderRank, QuorumRTT: info.QuorumRTT, Unwilling: info.Unwilling,
			})
		}
	}
	return all
}

// survived reports whether a member stayed up through time t: it has answered a probe sent after t
// on a connection that was opened before t.
func (p *peers) survived(id uint64, t time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	peer := p.byID[id]
	return peer != nil && peer.last.Connected.Before(t) && peer.last.Sent.After(t)
}
