package servertest

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/wire"
)

// kitXid is the xid of the proxy's own pings. Client xids never get this high.
const kitXid wire.Xid = 1 << 63

// A passage is a proxied client connection. Each direction has separate receiving and sending
// goroutines so that frame delays do not accumulate.
type passage struct {
	front          *front
	client, server net.Conn
	closed         chan struct{}
	once           sync.Once
	pong           chan struct{} // capacity 1: the server has answered the proxy's ping
	sending        sync.Mutex    // held to send one frame to the server

	// guarded by front.net.mu
	asked   client.SessionID // the session that the client asked to attach; 0 if new or not known yet
	session client.SessionID // the attached session, or 0 before the handshake
	writes  map[wire.Xid]struct{}
}

// piece is one frame, or, from a peer that does not send frames, the bytes of one read.
type piece struct {
	bytes []byte
	frame bool
	at    time.Time // when it was received
	end   bool      // the sender has closed the connection; there are no bytes
}

func newPassage(f *front, client, server net.Conn) *passage {
	return &passage{
		front: f, client: client, server: server, closed: make(chan struct{}), pong: make(chan struct{}, 1), writes: map[wire.Xid]struct{}{},
	}
}

func (p *passage) start() {
	up, down := make(chan piece, framesWaitingMax), make(chan piece, framesWaitingMax)
	running := &p.front.net.running
	running.Go(func() { p.receive(p.client, up, func([]byte) bool { return true }) })
	running.Go(func() { p.receive(p.server, down, p.notPong) })
	running.Go(func() { p.pass(up, p.toServer) })
	running.Go(func() { p.pass(down, p.toClient) })
}

// close closes both sides. Queued frames are lost.
func (p *passage) close() {
	p.once.Do(func() {
		close(p.closed)
		p.client.Close()
		p.server.Close()
		p.front.net.mu.Lock()
		delete(p.front.passages, p)
		p.front.net.mu.Unlock()
	})
}

// stalled reports whether frames are held back now. The caller holds the net's mu.
func (p *passage) stalled() bool {
	held := p.front.net.held
	return p.front.paused || held[p.session] || held[p.asked]
}

// receive reads frames from src and sends them to the channel to, except those for which keep
// returns false.
func (p *passage) receive(src io.Reader, to chan<- piece, keep func(body []byte) bool) {
	buffered, framed := bufio.NewReader(src), true
	for {
		var next piece
		next, framed = readPiece(buffered, framed)
		next.at = time.Now()
		if next.frame && !keep(next.bytes[4:]) {
			continue
		}
		select {
		case to <- next:
		case <-p.closed:
			return
		}
		if next.end {
			return
		}
	}
}

// readPiece reads the next frame and reports whether the stream is still framed. After an invalid
// length prefix it treats the stream as unframed and returns bytes as they arrive.
func readPiece(src io.Reader, framed bool) (piece, bool) {
	if !framed {
		some := make([]byte, wire.FrameBufferBytes)
		n, err := src.Read(some)
		return piece{bytes: some[:n], end: n == 0 && err != nil}, false
	}
	head := make([]byte, 4)
	n, err := io.ReadFull(src, head)
	if length := binary.BigEndian.Uint32(head); err == nil && length > 0 && length <= wire.DiscardMax {
		body, err := io.ReadAll(io.LimitReader(src, int64(length)))
		return piece{bytes: append(head, body...), frame: err == nil && len(body) == int(length)}, true
	}
	return piece{bytes: head[:n], end: n == 0 && err != nil}, false
}

// pass delivers the frames in order, each after its delay, and none while the passage is stalled.
func (p *passage) pass(from <-chan piece, deliver func(piece, int) error) {
	defer p.close()
	for count := 0; ; count++ {
		var next piece
		select {
		case next = <-from:
		case <-p.closed:
			return
		}
		if !p.delay(next.at) {
			return
		}
		if err := deliver(next, count); err != nil {
			return
		}
	}
}

// delay waits until a frame received at the given time is due for delivery. It returns false if the
// passage is closed first.
func (p *passage) delay(at time.Time) bool {
	for {
		p.front.net.mu.Lock()
		wait, changed := p.front.delay-time.Since(at), p.front.net.changed
		p.front.net.mu.Unlock()
		if wait <= 0 {
			return true
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-changed:
		case <-p.closed:
			timer.Stop()
			return false
		}
		timer.Stop()
	}
}

// await waits until the passage is not stalled.
func (p *passage) await() error {
	for {
		p.front.net.mu.Lock()
		stalled, changed := p.stalled(), p.front.net.changed
		p.front.net.mu.Unlock()
		if !stalled {
			return nil
		}
		select {
		case <-changed:
		case <-p.closed:
			return net.ErrClosed
		}
	}
}

// toServer sends a frame to the server, and notes the client's session and the xids of its writes.
func (p *passage) toServer(next piece, count int) error {
	p.front.net.mu.Lock()
	if next.frame && count == 0 {
		if hello, err := wire.DecodeHello(next.bytes[4:]); err == nil {
			p.asked = hello.SessionID
		}
	} else if next.frame {
		if _, xid, seq, _, ok := wire.PeekHeader(next.bytes[4:]); ok && seq != 0 { // only writes have a sequence number
			p.writes[xid] = struct{}{}
		}
	}
	p.front.net.mu.Unlock()
	if err := p.await(); err != nil {
		return err
	}
	if next.end {
		return io.EOF
	}
	p.sending.Lock()
	defer p.sending.Unlock()
	_, err := p.server.Write(next.bytes)
	return err
}

// toClient forwards a frame to the client, or closes the connection if the frame is a reply that
// should be dropped.
func (p *passage) toClient(next piece, count int) error {
	if err := p.await(); err != nil {
		return err
	}
	if next.end {
		return io.EOF
	}
	if next.frame && count == 0 {
		p.welcomed(next.bytes[4:])
	} else if next.frame {
		if d := p.dropped(next.bytes[4:]); d != nil {
			p.close()
			close(d.done)
			return net.ErrClosed
		}
	}
	_, err := p.client.Write(next.bytes)
	return err
}

func (p *passage) welcomed(body []byte) {
	if w, err := wire.DecodeWelcome(body); err == nil && w.Code == wire.CodeOK {
		p.front.net.mu.Lock()
		p.session = w.SessionID
		p.front.net.mu.Unlock()
	}
}

// dropped returns the pending drop, if any, that matches body. Only replies to applied writes
// match.
func (p *passage) dropped(body []byte) *drop {
	f, err := wire.DecodeServerFrame(body)
	if err != nil || f.Kind != wire.Reply {
		return nil
	}
	p.front.net.mu.Lock()
	defer p.front.net.mu.Unlock()
	if _, write := p.writes[f.Xid]; !write {
		return nil
	}
	delete(p.writes, f.Xid)
	if !f.Code.UsesNumber() {
		return nil
	}
	return p.front.net.swallow(p)
}

// ping sends a session heartbeat and waits up to settleTimeout for the reply. A server without a
// lease closes the connection instead of replying.
func (p *passage) ping() {
	select {
	case <-p.pong: // discard a late reply to an earlier ping
	default:
	}
	frame := wire.AppendRequest(nil, &wire.Request{Kind: wire.Ping, Xid: kitXid})
	p.front.net.running.Go(func() {
		p.sending.Lock()
		defer p.sending.Unlock()
		if _, err := p.server.Write(frame); err != nil {
			p.close()
		}
	})
	timer := time.NewTimer(settleTimeout)
	defer timer.Stop()
	select {
	case <-p.pong:
	case <-p.closed:
	case <-timer.C:
	}
}

// notPong reports whether a frame is for the client, rather than the reply to the proxy's own ping.
func (p *passage) notPong(body []byte) bool {
	f, err := wire.DecodeServerFrame(body)
	if err != nil || f.Kind != wire.Reply || f.Xid != kitXid {
		return true
	}
	select {
	case p.pong <- struct{}{}:
	default:
	}
	return false
}
