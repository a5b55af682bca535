package server

import (
	"time"

	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/wire"
)

// writesKeepMax is the largest capacity of meter.writes that is reused.
const writesKeepMax = 4096

// meter times requests for metrics, traces and the slow log.
type meter struct {
	*env
	requests measure.Requests
	slow     *measure.SlowLog

	// Owned by Apply.
	proposed time.Duration // when this server's latest entry was sealed, from [measure.Now]
	writes   []appliedWrite
}

func newMeter(e *env) *meter { return &meter{env: e, slow: measure.NewSlowLog(e.log)} }

// subject identifies a request in measurements.
type subject struct {
	kind    wire.Kind
	path    string        // the first path in the request, if any
	arrived time.Duration // arrival time, from [measure.Now]
	trace   *wire.Trace   // may be nil
}

// appliedWrite is a write that completed in the current Apply.
type appliedWrite struct {
	conn *conn
	subject
	code wire.Code
}

// traceOf returns the sampled trace of a request, or nil.
func (m *meter) traceOf(frame []byte) *wire.Trace {
	if m.config.Traced == nil {
		return nil
	}
	if t := wire.TraceOf(frame); t.Sampled() {
		return &t
	}
	return nil
}

// applied saves a completed write, so that finishApply can record its measurements.
func (m *meter) applied(c *conn, p *pending, e *state.Effect) {
	code := e.Code
	if p.rejection != nil {
		code = p.rejection.code
	} else if e.Reply != nil {
		code = wire.OutcomeCode(e.Reply)
	}
	m.writes = append(m.writes, appliedWrite{c, p.subject, code})
}

// finishApply records the measurements of the writes that an Apply completed. committed is the time
// at which that Apply began. finishApply runs outside the state lock, so that it does not delay
// reads.
func (m *meter) finishApply(committed time.Duration) {
	if len(m.writes) == 0 {
		return
	}
	now := measure.Now()
	o := measure.Operation{Commit: committed - m.proposed, Apply: now - committed}
	m.requests.Commit.AddN(o.Commit, len(m.writes))
	m.requests.Apply.AddN(o.Apply, len(m.writes))
	for i := range m.writes {
		w := &m.writes[i]
		o.Queue, o.Took = m.proposed-w.arrived, now-w.arrived
		m.requests.Queue.Add(o.Queue)
		m.requests.Add(w.kind, w.code, o.Took)
		w.conn.latency.Add(o.Took)
		w.conn.principal.Membership().Account.Served(o.Took)
		if w.trace != nil || m.isSlow(o.Took) {
			o.Session, _ = w.conn.session()
			m.describe(&w.conn.caller, &w.subject, w.code, o)
		}
	}
	clear(m.writes)
	m.writes = m.writes[:0]
	if cap(m.writes) > writesKeepMax {
		m.writes = nil
	}
}

// served records a request that completed without the log. The caller holds c.mu.
func (m *meter) served(c *caller, r *subject, code wire.Code) {
	took := measure.Now() - r.arrived
	m.requests.Add(r.kind, code, took)
	c.latency.Add(took)
	c.principal.Membership().Account.Served(took)
	if r.trace != nil || m.isSlow(took) {
		m.describe(c, r, code, measure.Operation{Session: c.id, Took: took})
	}
}

func (m *meter) isSlow(took time.Duration) bool {
	threshold := m.limits.Load().SlowLog
	return took >= threshold && threshold > 0
}

// describe passes a request to the slow log and the tracer.
func (m *meter) describe(c *caller, r *subject, code wire.Code, o measure.Operation) {
	o.Kind, o.Path, o.Code, o.Ended = r.kind, r.path, code, time.Now()
	c.attribute(&o)
	if m.isSlow(o.Took) {
		m.slow.Request(&o)
	}
	if r.trace != nil {
		o.Trace = *r.trace
		m.config.Traced(o)
	}
}

// sent records how long a client took to accept output.
func (m *meter) sent(c *conn, bytes int, took time.Duration) {
	if bytes == 0 {
		return
	}
	m.requests.Answer.Add(took)
	if m.isSlow(took) {
		id, _ := c.session()
		o := measure.Operation{Session: id, Took: took}
		c.attribute(&o)
		m.slow.Client(&o, bytes)
	}
}
