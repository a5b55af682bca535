package server

import (
	"time"

	"github.com/coxswain-io/coxswain/internal/core/kv"
	etcd "github.com/coxswain-io/coxswain/internal/ports/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// recentWrites records the zxid that preceded each of this server's latest etcd writes. The state
// lock guards it.
type recentWrites [1024]struct {
	number uint64
	before znode.Zxid
}

func (r *recentWrites) record(number uint64, before znode.Zxid) {
	slot := &r[number%uint64(len(r))]
	slot.number, slot.before = number, before
}

// before returns the zxid that preceded a write. It returns false if the write is pending or too
// old.
func (r *recentWrites) before(number uint64) (znode.Zxid, bool) {
	slot := &r[number%uint64(len(r))]
	return slot.before, slot.number == number
}

func (e *etcdServer) Arrive() etcd.Arrival {
	return etcd.Arrival{Number: e.arrivals.Add(1), Writes: e.writes.Load()}
}

// Start adds a watch that has no start revision. The watch must start after every write
// acknowledged before the request arrived, so Start waits for a read barrier that began after that
// arrival. Meanwhile, this server may have applied the first etcd write that it proposed after the
// request arrived. The watch then starts at that write rather than at the current revision. That is
// equally safe, and a client that sent the write after its watch request expects the write's event.
func (s *etcdStream) Start(span kv.Span, arrival etcd.Arrival) (*kv.Watch, znode.Zxid, error) {
	c, server := s.client, s.client.owner.server
	if arrival.Number > s.confirmed {
		arrived := server.arrivals.Load()
		if err := c.awaitCurrent(c.owner.closing, time.Now().Add(etcd.RequestTimeout)); err != nil {
			return nil, 0, err
		}
		s.confirmed = arrived
	}
	var start znode.Zxid
	_ = s.view(c.replica.read, func(v *kv.View) *znode.Error { // add reports any error
		before, known := server.recent.before(arrival.Writes + 1)
		before = max(before, kv.FirstRevision)
		if known && before < v.Header() && before >= v.CompactedAt() && v.History.Covers(v.Keys, before) {
			start = before + 1
		}
		return nil
	})
	w, now, full, err := s.add(span, start, budget.Ordinary)
	if full != nil {
		return nil, now, etcdError(wire.CodeTooMany, full.Error())
	}
	if start != 0 {
		now = start - 1
	}
	return w, now, err
}
