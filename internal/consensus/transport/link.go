package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/coxswain-io/coxswain/internal/consensus/raftaddr"
)

// link is an outgoing connection to one member. It is used by one goroutine.
type link struct {
	conn   net.Conn
	unhook func() bool   // stops watching the context with which it was opened
	level  uint64        // feature level in this server's data directory when it connected
	stall  time.Duration // how long a write may make no progress
	buf    []byte
	once   sync.Once
}

// allowStalls prepares l for bulk data. A peer on a narrow link or with a slow disk may accept
// nothing for much longer than a heartbeat is allowed to take.
func (l *link) allowStalls() {
	l.stall = bulkStallMax
	resetUserTimeout(l.conn, bulkStallMax)
}

func (l *link) close() {
	l.unhook()
	l.conn.Close()
}

// GetSnapshotConnection implements ITransport.
func (t *Transport) GetSnapshotConnection(ctx context.Context, target string) (raftio.ISnapshotConnection, error) {
	l, err := t.link(ctx, t.cfg.Book.Addr(target))
	if err != nil {
		return nil, err
	}
	l.allowStalls()
	return &snapshotLink{link: l, contacts: &t.contacts, check: t.cfg.CheckSnapshot}, nil
}

// link connects to target. The connection closes with ctx, which Dragonboat cancels before it waits
// for its senders, so a peer that stops reading cannot delay shutdown.
func (t *Transport) link(ctx context.Context, target string) (*link, error) {
	conn, err := t.dial(ctx, target)
	if err != nil {
		return nil, err
	}
	unhook := context.AfterFunc(ctx, func() { conn.Close() })
	level := t.cfg.Level()
	if err := t.introduce(conn, level); err != nil {
		unhook()
		conn.Close()
		return nil, err
	}
	return &link{conn: conn, unhook: unhook, level: level, stall: frameTimeout}, nil
}

// dialTCP connects to one address of a member, unless [Config].Dial is set.
func dialTCP(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := (&net.Dialer{KeepAlive: keepAliveEvery, Control: limitUnacknowledged}).DialContext(ctx, network, addr)
	if err == nil {
		retransmitSteadily(conn)
	}
	return conn, err
}

// dial connects to target's Raft port. It aborts if ctx is cancelled or the transport closes.
func (t *Transport) dial(ctx context.Context, target string) (net.Conn, error) {
	if t.cfg.Credentials == nil && !t.cfg.Insecure && !raftaddr.Loopback(target) {
		return nil, fmt.Errorf("no connection to %s: it is on another machine and the raft port has no TLS", target)
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	defer context.AfterFunc(t.context, cancel)()
	return t.cfg.connect(ctx, target)
}

// connect dials target, and secures the connection if there are credentials.
func (c *Config) connect(ctx context.Context, target string) (net.Conn, error) {
	conn, err := c.Dial(ctx, "tcp", target)
	if err != nil || c.Credentials == nil {
		return conn, err
	}
	config, err := c.Credentials.ClientConfig(target)
	if err != nil {
		conn.Close()
		return nil, err
	}
	secured := tls.Client(conn, config)
	if err := secured.HandshakeContext(ctx); err != nil {
		conn.Close()
		if c.Plaintext && hungUp(err) {
			return c.Dial(ctx, "tcp", target)
		}
		return nil, ResponseError{fmt.Errorf("TLS with %s: %w", target, err)}
	}
	return secured, nil
}

// hungUp reports whether the peer closed the connection during the TLS handshake, as a member
// without TLS does. A member with TLS sends an alert instead, such as for a bad certificate, and
// must not be retried in plaintext.
func hungUp(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// snapshotLink implements ISnapshotConnection.
type snapshotLink struct {
	*link
	contacts *contacts
	check    func(path string) error // may be nil
	// finish marks the snapshot transfer as ended. It is nil until this link has begun the
	// transfer, and stays nil if another link was already sending to the member.
	finish  func()
	skipped bool
}

// SendChunk writes one chunk of a snapshot, which is not retained. After the last one it waits for
// the peer to read everything and close. Raft would otherwise take the snapshot for delivered while
// it is still in socket buffers, find the follower behind, and send another.
//
// Raft can also mistake a late report about one snapshot for the delivery of the next, and then
// start another transfer while that one is still running. SendChunk silently drops such a duplicate
// transfer. As for any lost snapshot, Raft then probes the follower's log.
func (l *snapshotLink) SendChunk(chunk raftpb.Chunk) error {
	if l.finish == nil && !l.skipped {
		var earlier <-chan struct{}
		l.finish, earlier = l.contacts.of(chunk.ReplicaID).beginSnapshot(chunk.Index)
		if earlier != nil {
			l.skipped = true
			// Wait for the other transfer to end. If this call returned at once, Raft would start a
			// new transfer every second.
			<-earlier
		}
	}
	if l.skipped {
		return nil
	}
	if chunk.ChunkId == 0 && l.check != nil {
		if err := l.check(chunk.Filepath); err != nil {
			return err
		}
	}
	if err := l.send(frameChunk, chunk.Size(), &chunk); err != nil || !chunk.IsLastChunk() {
		return err
	}
	half, ok := l.conn.(interface{ CloseWrite() error })
	if !ok {
		return nil
	}
	if err := half.CloseWrite(); err != nil {
		return err
	}
	l.conn.SetReadDeadline(time.Now().Add(drainTimeout))
	_, err := io.Copy(io.Discard, l.conn)
	return err
}

// Close implements ISnapshotConnection.
func (l *snapshotLink) Close() {
	l.once.Do(l.close)
	if l.finish != nil {
		l.finish()
	}
}

var errTooLarge = errors.New("message exceeds the frame size limit")

func (l *link) send(kind frameKind, payloadBytesMax int, m raftpb.Marshaler) error {
	if payloadBytesMax > kind.bytesMax() {
		return errTooLarge
	}
	if need := frameHeaderBytes + payloadBytesMax; cap(l.buf) < need || cap(l.buf) > keepBytes {
		l.buf = make([]byte, max(need, 4<<10))
	}
	payload := raftpb.MustMarshalTo(m, l.buf[frameHeaderBytes:cap(l.buf)])
	return l.write(sealFrame(l.buf[:frameHeaderBytes+len(payload)], kind))
}

// write writes a frame. It times out only if the write stops making progress for l.stall.
func (l *link) write(frame []byte) error {
	for piece := range slices.Chunk(frame, writeStepBytes) {
		l.conn.SetWriteDeadline(time.Now().Add(l.stall))
		if _, err := l.conn.Write(piece); err != nil {
			return err
		}
	}
	return nil
}
