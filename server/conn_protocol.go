package server

import (
	"github.com/coxswain-io/coxswain/internal/core/state"
	"github.com/coxswain-io/coxswain/internal/core/watch"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// protocol encodes and decodes the messages of one connection. Framing, ordering, the log, watches
// and limits are common to all protocols.
type protocol interface {
	traits() traits
	// opened and closed bracket the lifetime of an admitted connection.
	opened()
	closed()

	// The reader calls these methods without locks. They return false if the connection is closing.

	// readHello decodes the first frame into conn.hello. err is the frame reader's error.
	readHello(body []byte, err error) bool
	// serve decodes a request and passes it to one of conn's handle methods.
	serve(body []byte) bool
	// tooLarge handles an oversized request, which the frame reader has skipped.
	tooLarge(f *wire.FrameTooLarge) bool

	// These methods encode frames for the outbox. The caller holds conn.mu, unless no goroutine of
	// the connection has started.

	appendWelcome(out []byte, w *wire.Welcome) []byte
	// appendGoodbye reports why the connection closes, or why the handshake failed.
	appendGoodbye(out []byte, code wire.Code, detail string) []byte
	appendPong(out []byte, xid wire.Xid, delivered znode.Zxid) []byte
	appendRejection(out []byte, xid wire.Xid, r *rejection, form responseForm, delivered znode.Zxid) []byte

	// These methods also encode frames. The caller holds the state lock as well as conn.mu.

	appendWriteResult(out []byte, p *pending, e *state.Effect) []byte
	// appendReadResult is called again with the same request until the response is complete.
	appendReadResult(out []byte, req *wire.Request, form responseForm) (_ []byte, code wire.Code, complete bool)
	appendEvent(out []byte, n watch.Notification) []byte
}

// traits are the differences between protocols that affect common code.
type traits struct {
	resendsWrites   bool // clients retry writes, so the state must record their results
	authAfterAttach bool // clients can log in only after the session is attached
	pagedLists      bool // list responses are limited to one page
	tracksExpiry    bool // clients compute their own session deadline
	redactsEvents   bool // watches on unreadable nodes get reduced events and stay armed
}

// responseForm carries protocol-specific data from a request to its response. Common code only
// copies it. An interface would cost an allocation per request.
type responseForm struct{ zookeeper zookeeper.Form }
