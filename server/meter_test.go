package server

import (
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/wire"
)

// Requests whose clients record a trace are reported with it, and others are not.
func TestTracedRequestsAreReported(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		reported := make(chan measure.Operation, 10)
		s, _ := startSlowLog(t, time.Millisecond, func(c *Config) { c.Traced = func(o measure.Operation) { reported <- o } })
		p := open(t, s)
		trace := wire.Trace{ID: [16]byte{1}, Span: [8]byte{2}, Flags: 1}
		traced := func(r wire.Request) {
			t.Helper()
			p.xid++
			if r.Kind.Write() {
				p.seq++
				r.Seq, r.Ack = p.seq, p.seq-1
			}
			p.send(wire.AppendTracedRequest(nil, r.Kind, p.xid, r.Seq, r.Ack, wire.AppendRequestBody(nil, &r), trace))
		}
		p.ask(create("/a"))
		traced(set("/a"))
		p.ask(get("/a", wire.Session, false))
		traced(get("/none", wire.Linearizable, false))
		p.want("1 OK", "2 OK", "3 OK", "4 NoNode /none")

		write, read := <-reported, <-reported
		if read.Kind == wire.Set { // the read is answered together with the write before it
			write, read = read, write
		}
		for _, o := range []measure.Operation{write, read} {
			if o.Trace != trace || o.Session != p.welcome.SessionID || o.Client != p.socket.LocalAddr().String() || o.Took <= 0 || o.Ended.IsZero() {
				t.Errorf("reported: %+v", o)
			}
		}
		if write.Kind != wire.Set || write.Path != "/a" || write.Code != wire.CodeOK || write.Commit <= 0 || write.Queue+write.Commit+write.Apply != write.Took {
			t.Errorf("the write: %+v", write)
		}
		if read.Kind != wire.Get || read.Path != "/none" || read.Code != wire.CodeNoNode || read.Commit != 0 {
			t.Errorf("the read: %+v", read)
		}
		if len(reported) > 0 {
			t.Errorf("reported without a trace: %+v", <-reported)
		}
	})
}
