package session

import (
	"cmp"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A query asks the service for the outcomes of writes that were in flight when their session ended.
// Their callers are still waiting.
type query struct {
	id       session.ID
	password wire.Password
	calls    []*Call   // sorted by sequence number
	sent     bool      // a request is in flight
	deadline time.Time // when the remaining calls end with an unknown outcome
}

// write returns the [Write] for one of the query's calls.
func (q *query) write(cl *Call) Write { return Write{q.id, q.password, cl.seq, cl.Kind} }

// queryLater moves the ended session's sent writes from the queue to a query for the next session.
// Earlier queries remain open and are resent.
func (s *Session) queryLater() {
	for _, q := range s.queries {
		q.sent = false
	}
	q := &query{id: s.id, password: s.password, deadline: s.now.Add(outcomeWaitMax)}
	s.queue.remove(func(cl *Call) bool {
		if cl.seq == 0 || !cl.sent || cl.abandoned || s.foreign {
			return false
		}
		q.calls = append(q.calls, cl)
		return true
	})
	if len(q.calls) == 0 {
		return
	}
	for _, cl := range q.calls {
		cl.place, cl.query = queried, q
	}
	s.queries = append(s.queries, q)
}

// queryOutcomes sends each query that is not already in flight, by putting its request at the front
// of the queue.
func (s *Session) queryOutcomes() {
	var calls []*Call
	for _, q := range s.queries {
		if !q.sent {
			calls = append(calls, q.request())
		}
	}
	s.queue.prepend(calls)
}

// request returns a call that asks for the outcomes of the query's writes, starting at the first.
func (q *query) request() *Call {
	cl := request(&wire.Request{Kind: wire.Outcomes, Target: q.id, Password: q.password, FromSeq: q.calls[0].seq})
	cl.query, q.sent = q, true
	return cl
}

// outcomesReceived handles the reply to a query. Calls with a recorded reply complete as if that
// reply had arrived normally.
func (s *Session) outcomesReceived(q *query, f *wire.ServerFrame) {
	q.sent = false
	if len(q.calls) == 0 {
		return // all callers have stopped waiting
	}
	var newest session.Seq // highest sequence number with an outcome
	head, err := wire.DecodeOutcomes(f.Result, func(seq session.Seq, code wire.Code, zxid znode.Zxid, result []byte) {
		newest = max(newest, seq)
		i, found := slices.BinarySearchFunc(q.calls, seq, func(cl *Call, seq session.Seq) int { return cmp.Compare(cl.seq, seq) })
		if !found {
			return
		}
		cl := q.calls[i]
		q.calls = slices.Delete(q.calls, i, i+1)
		cl.Code, cl.Zxid, cl.Result = code, zxid, append(cl.Result, result...)
		s.finish(cl, nil)
	})
	if f.Code != wire.CodeOK || err != nil {
		head = wire.OutcomesHead{}
	}
	more := head.More && newest > 0
	q.calls = slices.DeleteFunc(q.calls, func(cl *Call) bool {
		switch {
		case head.Ended && cl.seq > head.Last:
			s.finish(cl, &End{State: Expired, Detail: "the write had not been applied when the session ended"})
		case more && cl.seq > newest:
			return false
		default:
			s.giveUp(q, cl)
		}
		return true
	})
	if len(q.calls) > 0 {
		s.launch(q.request())
		return
	}
	s.closeQueries()
}

// cancelQuery removes an abandoned call from its query.
func (s *Session) cancelQuery(cl *Call) {
	q := cl.query
	q.calls = slices.DeleteFunc(q.calls, func(other *Call) bool { return other == cl })
	cl.place, cl.query = outside, nil
	s.closeQueries()
}

// giveUp ends a write whose outcome is unknown.
func (s *Session) giveUp(q *query, cl *Call) {
	s.finish(cl, &End{State: Expired, Unknown: true, Write: q.write(cl)})
}

// giveUpQueries ends the writes of each query for which due returns true, with an unknown outcome.
func (s *Session) giveUpQueries(due func(*query) bool) {
	if len(s.queries) == 0 {
		return
	}
	for _, q := range s.queries {
		if !due(q) {
			continue
		}
		for _, cl := range q.calls {
			s.giveUp(q, cl)
		}
		q.calls = nil
	}
	s.closeQueries()
}

// closeQueries removes the queries that have no calls left.
func (s *Session) closeQueries() {
	s.queries = slices.DeleteFunc(s.queries, func(q *query) bool { return len(q.calls) == 0 })
}
