package simulation

import (
	"context"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// A rawSession repeats and skips sequence numbers, acknowledges late, keeps using replaced
// connections, and stays connected while it expires. Write n creates the nth of its nodes.
type rawSession struct {
	*servers
	host        string
	hello       wire.Hello // of the latest attempt
	current     *rawConn
	last, acked session.Seq // known to be applied, and acknowledged
}

// useRawSessions runs one rawSession after another until ctx is done.
func (s *servers) useRawSessions(ctx context.Context) {
	for host := s.newClientHost(); wait(ctx, s.about(thinkMean)); {
		r := &rawSession{servers: s, host: host, hello: wire.Hello{Version: wire.ProtocolVersion, TimeoutMS: abandonedTimeout.Milliseconds()}}
		if r.attach(ctx) {
			r.run(ctx)
		}
	}
}

func (r *rawSession) run(ctx context.Context) {
	for range r.rng.IntN(3 * session.Window) {
		if !r.alive() || !wait(ctx, r.about(r.commitTime())) {
			break
		}
		if !r.write(r.current) || r.oneIn(8) {
			r.attach(ctx)
		}
	}
	// A follower learns of the expiry after the leader, so the ping can arrive in between.
	for r.alive() && r.await(ctx, applied) != nil {
	}
	r.call(r.current, wire.Request{Kind: wire.Ping})
	r.current.Close()
}

func (r *rawSession) alive() bool { return r.model.sessions[r.hello.SessionID] != nil }

// attach opens or moves the session, and then writes once more on the connection that it has replaced.
func (r *rawSession) attach(ctx context.Context) bool {
	r.hello.Attempt++
	sent := time.Now()
	c, err := r.handshake(ctx, r.host, r.hello)
	if err != nil {
		return false
	}
	if c.welcome.Code != wire.CodeOK {
		c.Close()
		return false
	}
	replaced := r.current
	if replaced == nil {
		r.hello.SessionID, r.hello.Password = c.welcome.SessionID, c.welcome.Password
	}
	r.current, r.last = c, c.welcome.LastSeq
	r.rely(c, sent)
	if replaced != nil {
		r.write(replaced)
		replaced.Close()
	}
	if r.alive() && (r.node(r.last+1) != nil || r.last > 0 && r.node(r.last) == nil) {
		r.fail("S1: session %v was attached after write %d, which is not its last one", r.hello.SessionID, r.last)
	}
	return true
}

func (r *rawSession) path(seq session.Seq) string {
	return fmt.Sprintf("%sraw-%v-%d", foreignPrefix, r.hello.SessionID, seq)
}

func (r *rawSession) node(seq session.Seq) *znode.Node { return r.truth.st.Tree().Get(r.path(seq)) }

// precedes reports whether write seq, if there is one, was applied before zxid. That can be true beyond
// r.last, because the log may hold another copy of a write that was told to be resent.
func (r *rawSession) precedes(seq session.Seq, zxid znode.Zxid) bool {
	n := r.node(seq)
	return seq == 0 || n != nil && n.Stat().Czxid < zxid
}

// write usually sends the next write, and reports whether it got a reply.
func (r *rawSession) write(c *rawConn) bool {
	seq := r.last + 1
	if r.oneIn(3) {
		seq = 1 + session.Seq(r.rng.Uint64N(uint64(r.last)+2))
	}
	if r.oneIn(2 * session.Window) {
		r.acked = max(r.acked, session.Seq(r.rng.Uint64N(uint64(r.last)+1)))
	}
	create := znode.Op{Kind: znode.OpCreate, Path: r.path(seq), Mode: znode.ModeEphemeral}
	reply, ok := r.call(c, wire.Request{Kind: wire.Create, Seq: seq, Ack: r.acked, Ops: []znode.Op{create}})
	if !ok || !r.alive() {
		return false
	}
	var valid bool
	switch n := r.node(seq); reply.Code {
	case wire.CodeOK:
		valid = n != nil && n.Stat().Czxid == reply.Zxid && r.precedes(seq-1, reply.Zxid)
		if c == r.current {
			r.last = max(r.last, seq)
		}
	case wire.CodeForgotten:
		valid = seq <= r.acked
	case wire.CodeWindowFull:
		r.count("write beyond the window")
		valid = n == nil
	default:
		valid = n == nil || reply.Code == wire.CodeSessionMoved
	}
	if !valid {
		r.fail("P3: %s returns %v at transaction %d, with %d writes applied and %d acknowledged", r.path(seq), reply.Code, reply.Zxid, r.last, r.acked)
	}
	return true
}

func (r *rawSession) call(c *rawConn, req wire.Request) (wire.ServerFrame, bool) {
	sent := time.Now()
	reply, ok := c.call(req)
	if ok && reply.Code == wire.CodeOK && c.hello.Attempt == r.hello.Attempt {
		r.rely(c, sent)
	}
	return reply, ok
}

// rely takes a response on c as the promise that the session lasts for its timeout after sent.
func (r *rawSession) rely(c *rawConn, sent time.Time) {
	r.model.rely(r.hello.SessionID, c.welcome.Server, sent)
	if !r.alive() && !r.lasted(sent, abandonedTimeout, clockStepMax, c.welcome.Server) {
		r.fail("S3: session %v has expired within %v of a request that got a response", r.hello.SessionID, time.Since(sent))
	}
}
