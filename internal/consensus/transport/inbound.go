package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/network/tlsfiles"
)

// accept accepts connections until the listener is closed. It retries after other errors, such as
// running out of file descriptors.
func (t *Transport) accept() {
	pause := acceptPauseMin
	for {
		c, err := t.cfg.Listener.Accept()
		if err != nil {
			if t.context.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			t.cfg.Log.Warn().Err(err).Dur("pause", pause).Msg("raft port temporarily cannot accept connections")
			now := time.Now()
			t.acceptFailed.Store(&now)
			_ = sleep.For(t.context, pause)
			pause = min(2*pause, acceptPauseMax)
			continue
		}
		pause = acceptPauseMin
		t.mu.Lock()
		if t.closed || len(t.inbound) >= inboundMax {
			t.mu.Unlock()
			t.connectionsRefused.Inc()
			c.Close()
			continue
		}
		t.inbound[c] = struct{}{}
		t.running.Go(func() { t.serve(c) })
		t.mu.Unlock()
	}
}

// AcceptFailing reports whether the Raft port currently fails to accept connections.
func (t *Transport) AcceptFailing() bool {
	failed := t.acceptFailed.Load()
	return failed != nil && time.Since(*failed) < 2*acceptPauseMax
}

// serve reads an accepted connection until it closes or violates the protocol.
func (t *Transport) serve(raw net.Conn) {
	defer func() {
		t.mu.Lock()
		delete(t.inbound, raw)
		t.mu.Unlock()
		raw.Close()
	}()
	retransmitSteadily(raw)
	c, secure := raw, t.cfg.Credentials != nil
	if secure && t.cfg.Plaintext {
		raw.SetReadDeadline(time.Now().Add(handshakeTimeout))
		var err error
		if c, secure, err = tlsfiles.Begun(raw); err != nil {
			t.logEnd(raw, err)
			return
		}
	}
	if secure {
		secured := tls.Server(c, t.cfg.Credentials.ServerConfig(tls.RequireAndVerifyClientCert, tlsfiles.ForServers))
		ctx, cancel := context.WithTimeout(t.context, handshakeTimeout)
		err := secured.HandshakeContext(ctx)
		cancel()
		if errors.Is(err, io.EOF) {
			// Do not count this as a protocol violation. A peer that is starting closes the
			// connection if the handshake is slow.
			t.logEnd(raw, err)
			return
		}
		if err != nil {
			t.logEnd(raw, frameError("TLS handshake: "+err.Error()))
			return
		}
		c = secured
	}
	if err := (&inboundConn{t: t, conn: c}).receive(); err != nil {
		t.logEnd(raw, err)
	}
	if c != raw {
		// Send the TLS close notification, for which the sender of a snapshot waits.
		c.Close()
	}
}

// logEnd logs why an accepted connection closed, and counts protocol violations.
func (t *Transport) logEnd(c net.Conn, err error) {
	if t.context.Err() != nil {
		return
	}
	var broken frameError
	if !errors.As(err, &broken) {
		t.cfg.Log.Debug().Err(err).Stringer("peer", c.RemoteAddr()).Msg("connection to the raft port ended")
		return
	}
	t.framesRefused.Inc()
	if ok, suppressed := t.refusalLines.Allow(time.Now()); ok {
		t.cfg.Log.Warn().Err(err).Stringer("peer", c.RemoteAddr()).Int("suppressed", suppressed).Msg("connection to the raft port refused")
	}
}

// inboundConn is an accepted connection, used by one goroutine.
type inboundConn struct {
	t       *Transport
	conn    net.Conn
	from    *contact // the sender of the latest message
	level   uint64   // feature level in the peer's data directory, or 0 if not reported
	control bool     // the connection has carried messages other than entries

	answer []byte // reused buffer for read index responses
}

// receive handles frames in order. It returns nil if the peer closes between frames.
func (c *inboundConn) receive() error {
	frames := frameReader{r: bufio.NewReaderSize(c.conn, growBytes)}
	frames.progress = func() {
		c.conn.SetReadDeadline(time.Now().Add(frameTimeout))
		if len(frames.buf) > readStepBytes {
			// Part of a large frame has arrived. Count it, so that the leader can be told that the
			// transfer is making progress.
			c.t.bulkSteps.Add(1)
		}
	}
	for wait := handshakeTimeout; ; wait = idleTimeout {
		c.conn.SetReadDeadline(time.Now().Add(wait))
		kind, payload, err := frames.next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		switch kind {
		case frameMessages:
			err = c.messages(payload)
		case frameChunk:
			err = c.chunk(payload)
		case frameQuestion:
			err = c.question(payload)
		case frameReadQuestion:
			err = c.readQuestion(payload)
		case frameEntry:
			err = c.entry(payload, c.t.cfg.TakeEntry)
		case framePipelined:
			err = c.entry(payload, c.t.cfg.TakePipelined)
		case frameServers:
			err = c.t.servers(payload)
		case frameLevel:
			c.level, err = decodeLevel(payload)
		default:
			err = frameError("unexpected answer frame")
		}
		if err != nil {
			return err
		}
	}
}

func (c *inboundConn) messages(payload []byte) error {
	t := c.t
	batch, err := decodeBatch(payload)
	if err != nil {
		return frameError("undecodable messages: " + err.Error())
	}
	claimed, known, err := t.sender(&batch)
	if err != nil {
		return err
	}
	if n := t.filter.batch(&batch); n > 0 {
		t.messagesRefused.Add(n)
	}
	if len(batch.Requests) == 0 {
		return nil
	}
	from := batch.Requests[0].From
	if err := t.cfg.Refuse(from, slices.ContainsFunc(batch.Requests, isFromLeader)); err == ErrUndecided {
		return nil
	} else if err != nil {
		return frameError(err.Error())
	}
	if !known {
		t.identify(from, claimed)
		return nil
	}
	if err := t.admit(from, c.level); err != nil {
		return err
	}
	if c.from == nil || from != c.from.replica {
		c.from = t.contacts.of(from)
	}
	t.contacts.received(c.from, t.cfg.Replica, batch.Requests)
	released := t.released.Load()
	if !released && t.cfg.Joins || batch.SourceAddress == "" && !t.filter.knows(from) {
		t.identify(from, claimed)
	}
	if released {
		t.awaitBacklog(batch.Requests)
		t.throttle(from, batch.Requests)
		if t.cfg.Meet != nil && !c.from.met.Load() {
			withholdCommits(batch.Requests)
		}
		batch.Requests = c.divert(t.takeOffers(c.from, batch.Requests))
		t.messages(batch)
	}
	return nil
}

// withholdCommits clears the commit index of heartbeats. If this replica runs on an older copy of
// its data, that index may lie beyond its log, and Dragonboat would panic before the rollback check
// could refuse the start with advice.
func withholdCommits(messages []raftpb.Message) {
	for i := range messages {
		if messages[i].Type == raftpb.Heartbeat {
			messages[i].Commit = 0
		}
	}
}

// awaitBacklog blocks before messages with new entries are delivered, for as long as this replica
// has too many unapplied entries. The leader's flow control then stops sending to this replica,
// which delays commits only if the quorum needs it.
func (t *Transport) awaitBacklog(messages []raftpb.Message) {
	for t.cfg.Backlogged != nil && t.cfg.Backlogged() && slices.ContainsFunc(messages, appendsEntries) {
		if sleep.For(t.context, backlogPoll) != nil {
			return
		}
	}
}

func appendsEntries(m raftpb.Message) bool { return m.Type == raftpb.Replicate && len(m.Entries) > 0 }

// errNotRunning rejects a snapshot that arrives before the replica runs. The sender retries.
var errNotRunning = errors.New("this replica is not running yet")

func (c *inboundConn) chunk(payload []byte) error {
	t := c.t
	chunk, err := decodeChunk(payload)
	if err != nil {
		return frameError("malformed snapshot chunk: " + err.Error())
	}
	if err := t.filter.chunk(&chunk); err != nil {
		return err
	}
	if err := t.cfg.Refuse(chunk.From, true); err == ErrUndecided {
		return err
	} else if err != nil {
		return frameError(err.Error())
	}
	if err := t.admit(chunk.From, c.level); err != nil {
		return err
	}
	if !t.released.Load() || t.cfg.Running != nil && !t.cfg.Running() {
		return errNotRunning
	}
	if chunk.ChunkId == 0 {
		if err := t.cfg.SpaceFor(chunk.FileSize); err != nil {
			_ = sleep.For(t.context, snapshotRefusedPause)
			return err
		}
	}
	if !t.chunks(chunk) {
		return frameError("snapshot chunk rejected")
	}
	return nil
}

func (c *inboundConn) question(payload []byte) error {
	question, err := decodeQuestion(payload)
	if err != nil {
		return err
	}
	frames := answerFrames(c.t.cfg.Answer(question))
	c.conn.SetWriteDeadline(time.Now().Add(frameTimeout))
	_, err = c.conn.Write(frames)
	return err
}

func isFromLeader(m raftpb.Message) bool {
	return m.Type == raftpb.Replicate || m.Type == raftpb.Heartbeat
}
