package server

import (
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/coxswain-io/coxswain/internal/budget"
	"github.com/coxswain-io/coxswain/server/measure"
	"github.com/coxswain-io/coxswain/wire"
)

// Thresholds for a connection's unsent output.
const (
	outKeepBytes = 16 << 10 // the largest buffer that an idle connection retains
	outHighBytes = 1 << 20  // requests wait until the client reads
	outMaxBytes  = 64 << 20 // the client is disconnected, because Apply cannot wait for it

	// While memory is tight, an idle connection retains only this much for output and requests.
	outKeepTightBytes    = 1 << 10
	queueKeepTightLength = 4
)

const (
	// A client must read writeStepBytes within writeTimeout, or the final output within
	// goodbyeTimeout.
	writeStepBytes = 256 << 10
	writeTimeout   = 10 * time.Second
	goodbyeTimeout = time.Second

	// lingerTimeout bounds how long a closing connection discards input. Closing a socket with
	// unread data resets it, and the client could lose the last response.
	lingerTimeout = time.Second

	// Lists of at least longListEntries use a pooled buffer, which fits a page, its frame and a
	// last entry of 4 KiB.
	longListEntries = outKeepBytes / 32
	pageBufferBytes = wire.PageBytesMax + 8<<10
)

// sender is the output side of a connection. The reader sends whatever the socket accepts without
// blocking, which saves waking the writer for each response. The writer sends the rest; only it
// blocks on the client and closes the socket.
type sender struct {
	raw     syscall.RawConn // nil: only the writer sends
	attempt func(fd uintptr) bool

	// Guarded by the connection's mu.
	writing bool   // out was taken and is being sent
	bytes   int    // its footprint
	spare   []byte // the next buffer for out

	// Owned by the goroutine that has set writing.
	sending []byte
	n       int // how much of it was sent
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

// try sends as much as it can without blocking and returns the rest. Errors surface when the writer
// sends the rest.
func (w *sender) try(sending []byte) (rest []byte) {
	if w.raw == nil {
		return sending
	}
	w.sending, w.n = sending, 0
	_ = w.raw.Write(w.attempt)
	w.sending = nil
	return sending[w.n:]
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

// backlog returns the size of the output that has not been taken for sending. The caller holds c.mu.
func (c *conn) backlog() int { return len(c.out) + c.spliced }

// outSpace returns how much more output c may queue before its requests must wait. It may be
// negative. The caller holds c.mu.
func (c *conn) outSpace() int {
	if !c.holder.Fits(budget.Output, 0) {
		return budget.Quantum - c.backlog()
	}
	return outHighBytes - c.backlog()
}

// beginSend takes out, its splices and the exclusive right to send, unless another goroutine is
// sending. The caller holds c.mu.
func (c *conn) beginSend() (sending []byte, splices []splice, ok bool) {
	if c.send.writing {
		return nil, nil, false // the sending goroutine rechecks out
	}
	sending, splices = c.out, c.splices
	c.send.writing, c.send.bytes = true, footprint(sending, splices)
	c.out, c.send.spare, c.splices, c.spliced = c.send.spare[:0], nil, nil, 0
	if len(sending) > 0 { // otherwise a blocked reader and the writer would wake each other forever
		c.capacity.Broadcast()
	}
	return sending, splices, true
}

// endSend releases the right to send and recycles the buffer. The caller holds c.mu.
func (c *conn) endSend(sending []byte) {
	c.send.writing, c.send.bytes = false, 0
	switch size := cap(sending); {
	case size <= outKeepTightBytes, size <= outKeepBytes && !c.resources.memoryTight():
		c.send.spare = sending[:0]
	case size >= pageBufferBytes && size <= 2*pageBufferBytes:
		pageBuffers.Put(new(sending))
	}
	if q := &c.queue; q.len() == 0 && cap(q.items) > queueKeepTightLength && c.resources.memoryTight() {
		q.items = nil
	}
	c.settle()
}

// pageBuffers pools list buffers, which are too large to retain per connection.
var pageBuffers = sync.Pool{New: func() any {
	b := make([]byte, 0, pageBufferBytes)
	return &b
}}

// growForPage moves out to a pooled buffer if a long list would make it grow repeatedly.
func growForPage(out []byte, entries int64) []byte {
	if entries < longListEntries || cap(out)-len(out) >= wire.PageBytesMax {
		return out
	}
	return append((*pageBuffers.Get().(*[]byte))[:0], out...)
}

// boundOut charges new output to the budget, and disconnects a client that reads too slowly. The
// caller holds c.mu.
func (c *conn) boundOut() {
	if c.settle(); c.backlog() > outMaxBytes {
		c.goodbyeLocked(wire.CodeSlowConsumer, fmt.Sprintf("this client reads too slowly: more than %d MiB of replies and events are waiting", outMaxBytes>>20))
	}
}

// flush sends out without blocking and leaves any remaining work to the writer. The caller holds no
// lock.
func (c *conn) flush() {
	c.mu.Lock()
	if len(c.out) > 0 && len(c.splices) == 0 && !c.closing {
		if sending, _, ok := c.beginSend(); ok {
			c.mu.Unlock()
			began := measure.Now()
			rest := c.send.try(sending)
			c.meter.requests.Answer.Add(measure.Now() - began)
			c.mu.Lock()
			if len(rest) > 0 {
				c.out = append(rest, c.out...)
				for i := range c.splices {
					c.splices[i].at += len(rest)
				}
				sending = nil
			}
			c.endSend(sending)
		}
	}
	more := len(c.out) > 0 || c.closing || c.stalled || c.reserved
	c.mu.Unlock()
	if more {
		c.wakeWriter()
	}
}

// writeLoop is the writer goroutine. It sends what flush left over, resumes stalled reads and
// finally closes the socket.
func (c *conn) writeLoop() {
	defer close(c.written)
	defer c.hangUp()
	defer c.containWriter()
	for range c.wake {
		c.mu.Lock()
		c.settle()
		sending, splices, ok := c.beginSend()
		closing, stalled := c.closing, c.stalled || c.reserved
		c.mu.Unlock()
		if !ok {
			continue
		}
		c.sendingOutput = true
		began := measure.Now()
		sent, err := c.sendAll(sending, splices, closing)
		c.meter.sent(c, sent, measure.Now()-began)
		c.holder.Unpin(len(splices))
		c.sendingOutput = false
		c.mu.Lock()
		c.endSend(sending)
		if err != nil {
			c.closeLocked()
		}
		c.mu.Unlock()
		if err != nil || closing {
			return // closing the socket interrupts the reader
		}
		if stalled {
			c.resume()
			c.mu.Lock()
			more := len(c.out) > 0 || c.closing || c.stalled // the budget signals a reservation
			c.mu.Unlock()
			if more {
				c.wakeWriter()
			}
		}
	}
}

// hangUp closes the socket. A lingering socket is only half-closed, and run closes it.
func (c *conn) hangUp() {
	if c.lingers.Load() && c.conns.isExcess(c) {
		c.lingers.Store(false) // a returning session may need its slot
	}
	if socket, ok := c.socket.(interface{ CloseWrite() error }); ok && c.lingers.Load() {
		_ = socket.CloseWrite() // on failure, the next read fails too
		_ = c.socket.SetReadDeadline(time.Now().Add(lingerTimeout))
		return
	}
	c.socket.Close()
}

// sendAll blocks until everything is sent, or the client times out or is evicted. It returns the
// size of the output. Only the writer calls it.
func (c *conn) sendAll(sending []byte, splices []splice, closing bool) (size int, err error) {
	size = len(sending)
	if size > 0 && len(splices) == 0 {
		sending = c.send.try(sending)
	}
	if len(sending) == 0 {
		return size, nil
	}
	for _, s := range splices {
		size += len(s.data)
	}
	defer c.socket.SetWriteDeadline(time.Time{}) // an expired deadline would fail the next try
	defer c.holder.Unblock(budget.Output)
	if closing {
		_ = c.socket.SetWriteDeadline(time.Now().Add(goodbyeTimeout))
	}
	for rest, step := pieces(sending, splices), 0; len(rest) > 0 && err == nil; step++ {
		if size >= budget.PacedBytes && !closing {
			c.holder.Pace()
		}
		if !closing && step%(writeStepBytes/budget.ProgressBytes) == 0 {
			_ = c.socket.SetWriteDeadline(time.Now().Add(writeTimeout))
		}
		if c.holder.Evicted() { // the deadline that evict has set may have been replaced
			return size, os.ErrDeadlineExceeded
		}
		var next net.Buffers
		next, rest = cutPieces(rest, budget.ProgressBytes)
		c.holder.Block(budget.Output)
		_, err = next.WriteTo(c.socket)
	}
	return size, err
}

// wakeIfLarge starts sending a large out early, before the reader flushes. The caller holds c.mu.
func (c *conn) wakeIfLarge() {
	if c.backlog() >= outKeepBytes || c.closing {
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
