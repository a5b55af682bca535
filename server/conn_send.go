package server

import (
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/internal/service/budget"
	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/server/internal/outbox"
	"github.com/coxswain-io/coxswain/wire"
)

// Thresholds for a connection's unsent output.
const (
	outKeepBytes = outbox.KeepBytes // the largest buffer that an idle connection retains
	outHighBytes = 1 << 20          // requests wait until the client reads
	outMaxBytes  = 64 << 20         // the client is disconnected, because Apply cannot wait for it

	// A connection gets no more events while eventWindowBytes of output are queued for it. Later
	// events stay in the backlog, where they are stored once for all watchers. When memory for
	// output is short, eventWindowTightBytes applies instead. That much output is covered by the
	// connection's fixed memory charge, connectionBytes.
	//
	// With the regular 16 KiB window, a pong waits behind at most one node value plus about 130 KiB
	// of other output, of which 80 KiB are in the kernel.
	eventWindowBytes      = outbox.ChunkBytes
	eventWindowTightBytes = budget.Quantum / 4

	// While memory is tight, an idle connection retains only this much for output and requests.
	outKeepTightBytes    = 1 << 10
	queueKeepTightLength = 4
)

const (
	// A client must read the next chunk of output within writeTimeout; see [conn.writeOpen]. Once a
	// connection is closing, its writes may block for a total of goodbyeTimeout.
	writeTimeout   = 10 * time.Second
	goodbyeTimeout = time.Second

	// lingerTimeout bounds how long a closing connection discards input. Closing a socket with
	// unread data resets it, and the client could lose the last response.
	lingerTimeout = time.Second
)

// sender is the output side of a connection. The reader sends whatever the socket accepts without
// blocking, which saves waking the writer for each response. The writer sends the rest. Only the
// writer blocks on the client or closes the socket.
type sender struct {
	raw     syscall.RawConn // if nil, only the writer goroutine sends
	attempt func(fd uintptr) bool

	closingWait time.Duration // owned by the writer: see [conn.writeClosing]

	// Owned by the goroutine that has taken frames from the outbox.
	sending []byte
	n       int // bytes of sending that were written
}

func (w *sender) init(socket net.Conn) {
	w.attempt = func(fd uintptr) bool {
		for {
			n, err := syscall.Write(int(fd), w.sending)
			if err != syscall.EINTR {
				w.n = max(n, 0)
				return true // sent or not: never wait here
			}
		}
	}
	if s, ok := socket.(syscall.Conn); ok {
		w.raw, _ = s.SyscallConn() // on failure, the next write fails too
	}
}

// try sends as much as it can without blocking and returns how much that was. Errors surface when
// the writer sends the rest.
func (w *sender) try(sending []byte) (sent int) {
	if w.raw == nil || len(sending) == 0 {
		return 0
	}
	w.sending, w.n = sending, 0
	_ = w.raw.Write(w.attempt)
	w.sending = nil
	return w.n
}

// hungUp reports whether the client is known to have closed the connection. It must not run
// concurrently with a read.
func (w *sender) hungUp() (gone bool) {
	if w.raw == nil {
		return false
	}
	_ = w.raw.Read(func(fd uintptr) bool {
		n, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
		gone = n == 0 && err == nil
		return true
	})
	return gone
}

// unsent returns the size of the output that has not been taken for sending. The caller holds c.mu.
func (c *conn) unsent() int { return c.out.Queued() + c.out.Held() }

// outSpace returns how much more output c may queue before its requests must wait. It may be
// negative. The caller holds c.mu.
func (c *conn) outSpace() int {
	if !c.holder.Fits(budget.Output, 0) {
		return budget.Quantum - c.unsent()
	}
	return outHighBytes - c.unsent()
}

// beginSend takes the next frames and the exclusive right to send. It returns nil if there are no
// frames or if another goroutine is sending; that goroutine checks for more when it is done. The
// caller holds c.mu.
func (c *conn) beginSend() *outbox.Frames {
	frames := c.out.Take()
	if frames != nil {
		c.capacity.Broadcast()
		c.requestTurn()
	}
	return frames
}

// endSend releases the right to send. The caller holds c.mu.
func (c *conn) endSend(sent int) {
	if !c.resources.memoryTight() {
		c.out.Done(sent, outKeepBytes)
	} else {
		c.out.Done(sent, outKeepTightBytes)
		if q := &c.queue; q.len() == 0 && cap(q.items) > queueKeepTightLength {
			q.items = nil
		}
	}
	c.settle()
}

// boundOut charges new output to the budget, and disconnects a client that reads too slowly. The
// caller holds c.mu.
func (c *conn) boundOut() {
	c.settle()
	if c.unsent() > outMaxBytes {
		c.goodbyeLocked(wire.CodeSlowConsumer, fmt.Sprintf("this client reads too slowly: more than %d MiB of replies and events are waiting", outMaxBytes>>20))
	}
}

// flush sends output without blocking and leaves any remaining work to the writer. The caller holds
// no lock.
func (c *conn) flush() {
	c.mu.Lock()
	if frames := c.beginSend(); frames != nil {
		c.mu.Unlock()
		began := measure.Now()
		sent := c.send.try(frames.Contiguous())
		if sent > 0 {
			c.meter.requests.Answer.Add(measure.Now() - began)
		}
		c.mu.Lock()
		c.endSend(sent)
	}
	more := !c.out.Empty() || c.out.Closed() || c.needsResume || c.reserved
	c.mu.Unlock()
	if more {
		c.wakeWriter()
	}
}

// writeLoop is the writer goroutine. It sends what flush left over, resumes the queue and
// finally closes the socket.
func (c *conn) writeLoop() {
	defer close(c.written)
	defer c.hangUp()
	defer c.containWriter()
	for range c.wake {
		c.mu.Lock()
		c.settle()
		frames := c.beginSend()
		closing := c.out.Closed()
		c.mu.Unlock()
		var err error
		if frames != nil {
			c.sendingOutput = true
			began := measure.Now()
			err = c.sendAll(frames, closing)
			c.meter.sent(c, frames.Len(), measure.Now()-began)
			c.sendingOutput = false
		}
		c.mu.Lock()
		if frames != nil {
			c.endSend(frames.Len())
		}
		if err != nil {
			c.out.Discard()
			c.closeLocked()
		}
		over := err != nil || c.out.Finished() && c.out.Empty()
		resumable := c.resumable() || c.reserved
		c.mu.Unlock()
		if over {
			return // closing the socket interrupts the reader
		}
		if resumable {
			c.resume()
		}
		c.mu.Lock()
		// Do not loop just to wait for memory or for replies held behind postponed events. The
		// writer is woken in both cases: when the budget grants the reservation, and when the
		// postponed events are delivered.
		more := !c.out.Empty() && (frames != nil || resumable) || c.resumable() || resumable && c.out.Finished()
		c.mu.Unlock()
		if more {
			c.wakeWriter()
		}
	}
}

// hangUp closes the socket. If c.lingers is set, hangUp closes only the write side, and [conn.run]
// closes the socket after discarding the remaining input.
func (c *conn) hangUp() {
	if c.lingers.Load() && c.conns.usesSpareDescriptor(c) {
		c.lingers.Store(false) // a reconnecting session may need this connection's slot
	}
	if socket, ok := c.socket.(interface{ CloseWrite() error }); ok && c.lingers.Load() {
		_ = socket.CloseWrite() // on failure, the next read fails too
		_ = c.socket.SetReadDeadline(time.Now().Add(lingerTimeout))
		return
	}
	c.socket.Close()
}

// sendAll blocks until frames are sent, or the client times out or is evicted. Only the writer
// calls it.
func (c *conn) sendAll(frames *outbox.Frames, closing bool) (err error) {
	size, sent := frames.Len(), c.send.try(frames.Contiguous())
	if sent == size {
		return nil
	}
	defer c.holder.Unblock(budget.Output)
	for _, rest := outbox.Cut(frames.Pieces(), sent); len(rest) > 0 && err == nil; {
		if size >= budget.PacedBytes && !closing {
			c.holder.Pace()
		}
		var next net.Buffers
		next, rest = outbox.Cut(rest, budget.ProgressBytes)
		c.holder.Block(budget.Output)
		if closing {
			err = c.writeClosing(next)
		} else {
			err = c.writeOpen(next)
		}
	}
	return err
}

// writeOpen writes data to a connection that is not closing. The write may block for the session
// timeout or writeTimeout, whichever is longer. Waiting that long for a paused client is
// affordable, because its events stay in the shared backlog instead of accumulating in its outbox.
func (c *conn) writeOpen(data net.Buffers) error {
	var check func()
	began := time.Now()
	c.writeBegan.Store(&began)
	defer c.writeBegan.Store(nil)
	check = func() {
		switch {
		case c.writeBegan.Load() != &began: // the write has returned
		case c.done.Load() || time.Since(began).Milliseconds() >= c.timeoutMS.Load():
			_ = c.socket.SetWriteDeadline(time.Now())
		default:
			time.AfterFunc(time.Second, check)
		}
	}
	timer := time.AfterFunc(writeTimeout, check)
	_, err := data.WriteTo(c.socket)
	timer.Stop()
	return err
}

// mayHaveUnreadHeartbeats reports whether the reader is blocked although the client seems alive.
func (c *conn) mayHaveUnreadHeartbeats() bool {
	if began := c.writeBegan.Load(); began != nil && time.Since(*began) >= writeTimeout {
		return false
	}
	return c.backpressured.Load() || c.batchFull.Load()
}

// writeClosing writes data to a closing connection, blocking for at most the remainder of
// goodbyeTimeout.
func (c *conn) writeClosing(data net.Buffers) error {
	began := time.Now()
	_ = c.socket.SetWriteDeadline(began.Add(goodbyeTimeout - c.send.closingWait))
	defer c.socket.SetWriteDeadline(time.Time{}) // an expired deadline would fail the next try
	// The call above may have overwritten the deadline set by evict.
	if c.holder.Evicted() {
		return os.ErrDeadlineExceeded
	}
	_, err := data.WriteTo(c.socket)
	c.send.closingWait += time.Since(began)
	return err
}

// wakeIfLarge wakes the writer if much output is queued or c is closing, rather than waiting for
// the reader to flush. The caller holds c.mu.
func (c *conn) wakeIfLarge() {
	if c.out.Queued() >= outKeepBytes || c.out.Closed() {
		c.wakeWriter()
	}
}

// wakeWriter never blocks and may be called with any locks held.
func (c *conn) wakeWriter() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}
