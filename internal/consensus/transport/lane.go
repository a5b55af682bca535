package transport

import (
	"context"
	"net"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"
)

// lane is a connection for Raft messages that reconnects by itself. Messages are lost while it is
// down, which Raft tolerates. Reporting the error instead would make Dragonboat wait for up to 1.5
// seconds. A lane is used by one goroutine at a time.
type lane struct {
	t      *Transport
	ctx    context.Context
	target string // the member's name in the address book
	bulk   bool   // the lane carries entries, so writes may stall for longer; see link.allowStalls
	// changed is called with the new connection, or with nil and the reason why there is none.
	changed func(net.Conn, error)
	// filter returns the messages to write to an open connection. It may be nil.
	filter func([]raftpb.Message) []raftpb.Message

	link  *link         // nil while disconnected
	addr  string        // the address at which link was dialed
	tried time.Time     // end of the last connection attempt
	pause time.Duration // minimum delay from tried to the next attempt
}

// keepAlive contains no messages. Sending it opens a lane, or keeps the peer from closing it.
var keepAlive = raftpb.MessageBatch{BinVer: raftio.TransportBinVersion}

func (l *lane) connect() error {
	l.addr = l.t.cfg.Book.Addr(l.target)
	fresh, err := l.t.link(l.ctx, l.addr)
	l.tried = time.Now()
	if err != nil {
		l.changed(nil, err)
		return err
	}
	if l.bulk {
		fresh.allowStalls()
	}
	// The peer never writes to this connection, so the read returns only when the connection
	// closes. That detects the closure before another message is written to the connection and
	// lost.
	watched := l.t.spawn(func() {
		fresh.conn.Read(make([]byte, 1))
		fresh.conn.Close()
	})
	if !watched {
		fresh.close()
		return net.ErrClosed
	}
	l.link = fresh
	l.changed(fresh.conn, nil)
	return nil
}

// send writes batch as one frame, reconnecting if necessary. It does not retain batch.
func (l *lane) send(batch raftpb.MessageBatch) (sent bool) {
	if l.link != nil && !l.refresh() {
		l.disconnect()
		l.pause = 0
	}
	return l.write(&batch) || l.reconnect() && l.write(&batch)
}

// refresh reports whether the lane's connection is usable. If the feature level has changed, it
// opens a new connection, whose handshake checks the member against that level. It replaces the old
// one without disconnecting, which would also interrupt the data lane.
func (l *lane) refresh() bool {
	old := l.link
	if l.addr != l.t.cfg.Book.Addr(l.target) { // the member has moved
		return false
	}
	if old.level == l.t.cfg.Level() {
		return true
	}
	if l.connect() != nil {
		return false
	}
	old.close()
	return true
}

func (l *lane) write(batch *raftpb.MessageBatch) bool {
	batch.Requests = l.t.withoutResigned(batch.Requests)
	if l.link != nil && l.filter != nil {
		batch.Requests = l.filter(batch.Requests)
	}
	if l.link != nil && l.link.send(frameMessages, batch.SizeUpperLimit(), batch) != nil {
		abort(l.link.conn)
		l.disconnect()
	}
	return l.link != nil
}

// reconnect connects unless the last attempt was too recent, and reports whether it succeeded.
func (l *lane) reconnect() bool {
	if l.ctx.Err() != nil || time.Since(l.tried) < l.pause {
		return false
	}
	l.pause = min(max(2*l.pause, reconnectAfter), reconnectAfterMax)
	return l.connect() == nil
}

func (l *lane) disconnect() {
	if l.link == nil {
		return
	}
	if time.Since(l.tried) > reconnectAfterMax {
		l.pause = 0 // the connection lasted a while, so reconnect without delay
	}
	l.link.close()
	l.link = nil
	l.changed(nil, ErrDisconnected)
}
