package conn

import (
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coxswain-io/coxswain/internal/clientside/patience"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
)

// A Conn is a connection to a server that has completed the handshake.
type Conn struct {
	Addr     string // dialed address; set by the Attach function before it shares the Conn
	server   int    // index in the dialer's list
	Moved    bool   // the client left a working server for this one
	previous int    // if Moved, the index of the server that it left

	cluster wire.Cluster
	rtt     time.Duration // shortest round trip to the server; initially the handshake's
	better  candidate     // the better server that [Dialer.Seek] has found, if any

	nc     net.Conn
	frames *wire.FrameReader // owned by Receive
	direct *direct           // nil if only Transmit can write

	wake    chan struct{} // signals Transmit that there is output
	writing atomic.Bool   // Transmit is taking or writing frames

	partial atomic.Bool // bytes have arrived since the last complete frame

	close sync.Once
	done  chan struct{} // closed by Close
	err   error         // set before done is closed
}

func newConn(nc net.Conn, frames *wire.FrameReader) *Conn {
	return &Conn{nc: nc, frames: frames, direct: newDirect(nc), wake: make(chan struct{}, 1), done: make(chan struct{})}
}

// Close closes the connection with reason err, unblocking [Conn.Receive] and [Conn.Transmit].
// Subsequent calls have no effect.
func (c *Conn) Close(err error) {
	c.close.Do(func() {
		c.err = err
		close(c.done)
		_ = c.nc.Close()
	})
}

// Err waits until the connection is closed and returns the reason.
func (c *Conn) Err() error {
	<-c.done
	return c.err
}

// Revoke tells a server in the same process that the caller has abandoned the write seq; see
// [patience.Revoker]. It does nothing for a server in another process.
func (c *Conn) Revoke(seq, acked session.Seq) {
	if server, ok := c.nc.(patience.Revoker); ok {
		server.Revoke(seq, acked)
	}
}

// Wake tells [Conn.Transmit] that there is output to send.
func (c *Conn) Wake() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// TryWrite writes as much of p as it can without blocking and returns the number of bytes written,
// leaving the rest to Transmit. It returns 0 if Transmit is writing or a direct write is not
// possible. To preserve order, the caller must hold the lock under which Transmit takes frames.
func (c *Conn) TryWrite(p []byte) int {
	if c.direct == nil || len(p) > BufferKeepMax || c.writing.Load() {
		return 0
	}
	return c.direct.write(p)
}

// Transmit sends frames until the connection closes. After each [Conn.Wake] it sends everything
// take returns in a single write. It passes take a spare buffer in which to collect the next batch.
func (c *Conn) Transmit(take func(spare []byte) []byte) error {
	var spare []byte
	for {
		select {
		case <-c.wake:
		case <-c.done:
			return net.ErrClosed
		}
		runtime.Gosched() // let concurrent callers add their requests to this write
		c.writing.Store(true)
		full := take(spare)
		if len(full) > 0 {
			if _, err := c.nc.Write(full); err != nil {
				// Give Receive time to read what the server has already sent, such as its reason
				// for closing. Setting the deadline fails only on a closed connection, where reads
				// fail too.
				_ = c.nc.SetReadDeadline(time.Now().Add(lastWordsMax))
				select {
				case <-c.done:
				case <-time.After(lastWordsMax):
				}
				return fmt.Errorf("sending: %w", err)
			}
		}
		c.writing.Store(false)
		spare = full
		if cap(spare) > BufferKeepMax {
			spare = nil
		}
	}
}

// Receive calls handle for each frame until the connection closes or handle returns an error. The
// frame is valid only during the call; at is its arrival time.
func (c *Conn) Receive(handle func(f *wire.ServerFrame, at time.Time) error) error {
	// Reuse one variable for all frames. Passing it to handle makes it escape to the heap, so one
	// per frame would allocate.
	var f wire.ServerFrame
	var decoder wire.Decoder
	var at time.Time
	for {
		fresh := !c.frames.Complete()
		if fresh {
			// Yield before reading, so that the callers woken by the previous frames run first.
			// There is usually nothing to read yet anyway.
			runtime.Gosched()
		}
		body, err := c.frames.Next()
		if err != nil {
			return fmt.Errorf("receiving: %w", err)
		}
		if fresh {
			at = time.Now()
			c.partial.Store(false)
		}
		err = f.Decode(body, &decoder)
		if unknown, ok := errors.AsType[*wire.UnknownKind](err); ok && unknown != nil {
			continue // ignore frame kinds that newer servers have added
		}
		if err == nil {
			err = handle(&f, at)
		}
		if err != nil {
			return err
		}
	}
}

// Receiving reports whether more of an incomplete frame has arrived since the last call.
func (c *Conn) Receiving() bool { return c.partial.Swap(false) }

// progressReader sets a flag whenever it reads data.
type progressReader struct {
	io.Reader
	progress *atomic.Bool // may be nil
}

func (r *progressReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if n > 0 && r.progress != nil {
		r.progress.Store(true)
	}
	return n, err
}
