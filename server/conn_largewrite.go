package server

import (
	"fmt"

	"github.com/coxswain-io/coxswain/server/internal/bulk"
	"github.com/coxswain-io/coxswain/wire"
)

func (w *proposal) large() bool { return len(w.body) > bulk.SmallBytesMax }

// joins reports whether w's command needs the parts that have been uploaded for it.
func (w *proposal) joins() bool { return w.large() && w.upload.started() }

// retryKey returns what a large write has in common with its retries: its idempotency key, or else
// its position in its session.
func (w *proposal) retryKey() string {
	switch {
	case !w.large():
		return ""
	case w.key.Key != "":
		return fmt.Sprint("key ", w.key.Sequence, " ", w.key.Key)
	}
	return fmt.Sprint("session ", w.session, " ", w.seq)
}

// omitUnusedPayload reduces a large write to its header if its outcome no longer depends on the
// payload. The header still goes through the log, to consume or acknowledge sequence numbers.
//
//	The write                            The log records            The client gets
//	has a recorded idempotency key       that outcome's error code  that outcome
//	has been applied under its number    nothing                    the session's recorded reply
//	was revoked by the gateway           CodeForgotten              nothing
//
// The caller holds no lock.
func (c *conn) omitUnusedPayload(w *proposal) {
	if !w.large() || !c.protocol.traits().resendsWrites {
		return
	}
	var applied bool
	c.replica.read(func(st *store) {
		info, _ := st.Sessions().Get(w.session)
		applied = w.seq <= info.Last
		w.repeat = st.RepeatedReply(w.session, w.key, w.body)
	})
	switch {
	case w.repeat != nil:
		w.code = repeatCode(w.repeat)
	case applied || c.revoked.contains(w.seq):
		w.code = wire.CodeForgotten
	default:
		return
	}
	w.body, w.cost = wire.WithoutBody(w.body), 0
}

// repeatCode returns the code to record for a write that repeats an idempotency key. reply is the
// reply stored under that key. The session records only the code, which must describe the outcome
// accurately on its own, because a client that reconnects may get only the code, from an older
// server or a session tombstone.
func repeatCode(reply []byte) wire.Code {
	if code := wire.OutcomeCode(reply); code != wire.CodeOK {
		return code
	}
	return wire.CodeAlreadyApplied
}
