package server

import (
	"io"
	"time"

	"github.com/coxswain-io/coxswain/internal/budget"
	etcd "github.com/coxswain-io/coxswain/internal/etcd/backend"
	"github.com/coxswain-io/coxswain/internal/etcd/kv"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// recentWrites records where this server's latest etcd writes entered the history. The state lock
// guards it.
type recentWrites [1024]struct {
	number uint64
	before znode.Zxid
}

func (r *recentWrites) record(number uint64, before znode.Zxid) {
	slot := &r[number%uint64(len(r))]
	slot.number, slot.before = number, before
}

// before returns the zxid that preceded a write. It returns false if the write is pending or too old.
func (r *recentWrites) before(number uint64) (znode.Zxid, bool) {
	slot := &r[number%uint64(len(r))]
	return slot.before, slot.number == number
}

func (e *etcdServer) Arrive() etcd.Arrival {
	return etcd.Arrival{Number: e.arrivals.Add(1), Writes: e.writes.Load()}
}

// Start needs a revision that includes everything acknowledged before the request arrived. Any barrier
// that began later yields one. So does the next write through this server, which may come sooner, and
// which the client expects to see.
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

// ResumePoint avoids a revision that has overwritten or deleted a watched key. Until a watch's first
// event, the Go client and jetcd resume at the announced revision itself. They would ask for a previous
// value that the history may have lost by then, and end the watch although it has missed nothing.
func (s *etcdStream) ResumePoint(w *kv.Watch, after znode.Zxid) znode.Zxid {
	replays := func(revision znode.Zxid) (events, previous, known bool) {
		_ = s.view(s.client.replica.read, func(v *kv.View) *znode.Error { // Poll reports any error
			events, previous, known = w.Replays(v, revision)
			return nil
		})
		return events, previous, known
	}
	if _, previous, _ := replays(after); !previous {
		return after
	}
	s.client.owner.server.passRevision(after)
	if events, _, known := replays(after + 1); events || !known {
		return after
	}
	return after + 1
}

// passRevision tries to make sure that a later revision exists. Opening a session yields one without
// changing a node, even in a standby or a full cluster.
func (e *etcdServer) passRevision(revision znode.Zxid) {
	_, _, _ = e.passing.Do(revision.String(), func() (any, error) { // the caller checks the result
		var passed bool
		e.server.replica.read(func(st *store) { passed = st.Zxid() > revision })
		if passed {
			return nil, nil
		}
		return nil, e.server.openAndCloseSession()
	})
}

func (s *Server) openAndCloseSession() error {
	conn, err := s.ConnectAdministrator()
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(etcd.RequestTimeout)); err != nil {
		return err
	}
	frames := wire.AppendHello(nil, &wire.Hello{
		Version: wire.ProtocolVersion, Attempt: 1, TimeoutMS: etcd.RequestTimeout.Milliseconds(), Name: "etcd watch",
	})
	frames = wire.AppendRequest(frames, &wire.Request{Kind: wire.CloseSession, Xid: 1, Seq: 1})
	if _, err := conn.Write(frames); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, conn)
	return err
}
