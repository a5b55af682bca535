package server

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/server/internal/outbox"
	"github.com/coxswain-io/coxswain/server/internal/proposer"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// conn is a client connection, which carries at most one session. The reader goroutine decodes
// requests and serves or queues them. Responses and events collect in the outbox, conn.out. Either
// the reader or the writer goroutine sends them: see [sender].
type conn struct {
	caller
	socket   net.Conn
	protocol protocol
	send     sender

	local       bool         // in-process client, which reserves the memory for its own messages
	pooled      bool         // see [Server.ConnectPooled]
	minPriority atomic.Int32 // see [localConn.SetPriority]
	revoked     revokedWrites

	welcomed chan struct{} // closed when the handshake has been applied
	wake     chan struct{} // capacity 1: the writer has work
	written  chan struct{} // closed when the writer exits

	heldClose atomic.Pointer[proposal] // a held request to close the session; see [conn.proposeHeldClose]

	lingers       atomic.Bool // drain input before closing: see lingerTimeout
	done          atomic.Bool // mirrors out.Closed, for use without mu
	backpressured atomic.Bool // the reader is blocked, so heartbeats may be waiting unread
	batchFull     atomic.Bool // like backpressured, for a write that is blocked in the proposer

	writeBegan atomic.Pointer[time.Time] // start of the writer's blocking write, or nil
	timeoutMS  atomic.Int64              // session timeout; 0 during the handshake

	// Owned by the reader.
	frames        *wire.FrameReader
	reservedFrame io.Reader // reads a frame whose memory is reserved; see [conn.reserveFrame]
	request       *wire.Request
	arrived       time.Duration // when request arrived, from [measure.Now]
	trace         *wire.Trace   // the request's trace; may be nil
	writeDeferred bool          // the latest write is delayed to be batched with others
	readingInput  bool          // see conn_panic.go

	sendingOutput bool // owned by the writer; see conn_panic.go
	touched       bool // guarded by the state lock; see [replica.touch]

	// Set by the reader before it proposes the handshake. Afterwards only hello.Attempt changes,
	// under mu.
	hello                wire.Hello
	helloAt              session.Mono
	serverAssignsAttempt bool // the client does not number its attach attempts
	returningHolder      bool // the session was last attached to this server, and may hold a lock
	sessionless          bool // the client only reads: it is stale, or has set [wire.CanOmitSession]
	stale                bool // the client accepts reads without a quorum

	// Guarded by mu.
	capacity        sync.Cond // signaled when out or queue shrinks
	attempt         session.Attempt
	replacedAttempt session.Attempt // attempt number of the session's previous connection
	attachTries     int
	out             *outbox.Outbox
	queue           queue
	barrier         barrierState
	lag             lag
	replay          *watch.Replay[*conn] // progress of a partly served AddWatches request
	fired           int                  // number of fired one-shot watches not yet replaced
	hidden          map[hiddenChange]struct{}
	withheld        []wire.Event // hidden events whose one-shot watches must be rearmed
	needsResume     bool         // see [conn.resume]
	reserved        bool         // the first queued read holds or awaits reserved memory
	established     bool         // the handshake succeeded
	// sawAllWrites is set while two conditions hold: each of this connection's applied writes got a
	// response, and none of its other writes can be applied once the session is reattached. See
	// [conn.sessionMoved].
	sawAllWrites bool
	unrestored   error // see [connWatches.restore]

	// restoresByReading is set while a ZooKeeper client may be restoring its watches by repeating
	// its reads. The kazoo library restores watches that way. Other clients send a setWatches
	// request, which clears the flag.
	restoresByReading bool

	inWatches bool // see conn_panic.go
}

func newConn(b *backend, socket net.Conn, newProtocol func(*conn) protocol) *conn {
	c := &conn{
		socket: socket, request: new(wire.Request), queue: queue{work: b.work},
		welcomed: make(chan struct{}), wake: make(chan struct{}, 1), written: make(chan struct{}),
	}
	c.init(b, c, connectionBytes, c.evict)
	c.out = outbox.New(postponedEvents{c}, c.holder)
	c.policy.plaintext = b.config.ClientPlaintext
	c.protocol = newProtocol(c)
	c.writer = proposer.Writer{Closed: c.done.Load, Blocked: func(blocked bool) {
		c.batchFull.Store(blocked)
		if blocked {
			c.wakeWriter() // the reader cannot flush while it is blocked
		}
	}}
	c.capacity.L = &c.mu
	c.send.init(socket)
	return c
}

// accept registers c and returns its handler, which either serves or rejects the client.
func (c *conn) accept() func() {
	r := c.conns.register(c)
	if r == nil {
		return c.run
	}
	c.holder.Close()
	return func() {
		response := c.protocol.appendGoodbye(nil, r.code, r.detail)
		_ = c.socket.SetDeadline(time.Now().Add(goodbyeTimeout))
		if z, ok := c.protocol.(*zookeeperConn); ok && r.code == wire.CodeNoQuorum {
			response = z.appendWordWhileStarting(response)
		}
		_, _ = c.socket.Write(response) // best effort
		_ = c.socket.Close()
	}
}

// run serves c until both of its goroutines are done, then unregisters it. The session stays
// attached to this server until it moves or expires.
func (c *conn) run() {
	c.protocol.opened()
	go c.writeLoop()
	c.readLoop()
	c.frames = nil // free the buffer: without a quorum, the open batch keeps c reachable
	c.mu.Lock()
	c.drainHeld()
	c.closeLocked()
	c.mu.Unlock()
	c.proposeHeldClose()
	c.wakeWriter()
	<-c.written
	if c.lingers.Load() {
		_ = c.socket.SetReadDeadline(time.Now().Add(lingerTimeout))
		_, _ = io.Copy(io.Discard, c.socket) // until EOF or the deadline
		c.socket.Close()
	}
	c.watches.drop(c)
	c.holder.Close()
	c.logins.forget(&c.caller)
	c.protocol.closed()
	c.conns.unregister(c)
}

// readLoop is the reader goroutine.
func (c *conn) readLoop() {
	defer c.containReader()
	c.conns.startHelloTimeout(c)
	// Allocate the read buffer here, to keep that work out of the accept loop.
	c.frames = wire.NewFrameReader(frameSource{c}, wire.HelloFrameMax)
	if c.handshake() {
		c.readRequests()
	}
}

// closeLocked closes c without sending the client a reason. The caller holds c.mu and wakes the
// writer.
func (c *conn) closeLocked() { c.closeAfter(nil) }

// closeAfter drops the request queue and any held writes. The writer then sends the responses
// already in the outbox, followed by the frames in last, and closes the socket. The caller holds
// c.mu and wakes the writer.
func (c *conn) closeAfter(last []byte) {
	// Lift the limit on the socket's unsent bytes, so that the kernel can take the remaining
	// output. Keep the limit if the client is being disconnected for reading too slowly.
	if !c.out.Closed() && c.unsent() <= outMaxBytes {
		budget.LiftLimit(beneathTLS(c.socket))
	}
	c.out.Close(last)
	// Release the memory now, because the session's next connection may be waiting for it.
	c.holder.Vacate()
	c.done.Store(true)
	c.queue.clear()
	c.scheduler.Close(&c.scheduled)
	c.capacity.Broadcast()
}

// goodbye closes c with a reason for the client. The caller wakes the writer.
func (c *conn) goodbye(code wire.Code, detail string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.goodbyeLocked(code, detail)
}

func (c *conn) goodbyeLocked(code wire.Code, detail string) {
	if !c.out.Closed() {
		c.closeAfter(c.protocol.appendGoodbye(nil, code, detail))
	}
}

// abortLocked is like goodbyeLocked for a connection that has lost events: see
// [outbox.Outbox.Abort].
func (c *conn) abortLocked(code wire.Code, detail string) {
	c.out.Abort(c.protocol.appendGoodbye(nil, code, detail))
	c.closeLocked()
}

// disconnect is like goodbye, but also wakes the writer.
func (c *conn) disconnect(code wire.Code, detail string) {
	c.goodbye(code, detail)
	c.wakeWriter()
}

// interrupt is like disconnect, but also cuts short any blocked read or write.
func (c *conn) interrupt(code wire.Code, detail string) {
	c.disconnect(code, detail)
	_ = c.socket.SetReadDeadline(time.Now())
	_ = c.socket.SetWriteDeadline(time.Now().Add(goodbyeTimeout))
}

// respondAndClose closes c after its only response.
func (c *conn) respondAndClose(response []byte) {
	c.mu.Lock()
	c.closeAfter(response)
	c.mu.Unlock()
	c.wakeWriter()
}

// sessionMoved closes c because its session was reattached. Clients that share a session take
// SessionMoved as proof that unacknowledged writes will never apply, so they get that code only if
// c.sawAllWrites guarantees this. Otherwise they get LateAttempt. The caller wakes the writer.
func (c *conn) sessionMoved(detail string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	code := wire.CodeSessionMoved
	if c.serverAssignsAttempt && !c.sawAllWrites {
		code = wire.CodeLateAttempt
	}
	c.goodbyeLocked(code, detail)
}

// skippedEntries records that a snapshot replaced entries that may have contained writes from c.
func (c *conn) skippedEntries() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sawAllWrites = false
}

func (c *conn) netConn() net.Conn { return c.socket }

// plaintextRefused reports whether the client uses plaintext although TLS is required.
func (c *conn) plaintextRefused() bool { return isPlaintext(c.socket) && !c.policy.plaintext }

// session returns the attached session, or zero during the handshake.
func (c *conn) session() (session.ID, session.Attempt) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.id, c.attempt
}

// queued returns the number of pending requests.
func (c *conn) queued() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.queue.len() + c.out.HeldReplies()
}

// hasReadBeforeWrite reports whether a queued read precedes a queued write.
func (c *conn) hasReadBeforeWrite() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.queue.hasReadBeforeWrite()
}
