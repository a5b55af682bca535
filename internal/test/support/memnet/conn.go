package memnet

import (
	"bytes"
	"cmp"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// conn implements [net.Conn] for one end of a connection.
type conn struct {
	net           *Network
	in, out       *stream
	local, remote net.Addr

	// Guarded by net.mu.
	read, write deadline
	discards    bool // Close resets the connection; set by SetLinger(0)
	writing     bool // a Write is in progress; as on a socket, writes do not interleave
}

type deadline struct {
	at    time.Time
	timer *time.Timer
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

// wait waits for changed, but not beyond the deadline.
func (d *deadline) wait(n *Network, changed *sync.Cond) {
	if !d.at.IsZero() && d.timer == nil {
		d.timer = n.after(time.Until(d.at), changed.Broadcast)
	}
	changed.Wait()
}

func (d *deadline) set(at time.Time, changed *sync.Cond) {
	if d.timer != nil {
		d.timer.Stop()
	}
	*d = deadline{at: at}
	changed.Broadcast()
}

func (c *conn) closed() bool { return c.in.abandoned }

func (c *conn) fail(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

func (c *conn) Read(p []byte) (int, error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for s := c.in; ; c.read.wait(c.net, &s.changed) {
		switch {
		case c.closed():
			return 0, c.fail("read", net.ErrClosed)
		case c.read.passed():
			return 0, c.fail("read", os.ErrDeadlineExceeded)
		case len(s.arrived) > 0 || len(p) == 0:
			return s.take(p), nil
		case s.finished:
			return 0, io.EOF
		case s.broken:
			return 0, c.fail("read", syscall.ECONNRESET)
		}
	}
}

func (c *conn) Write(p []byte) (n int, err error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	s := c.out
	for c.writing {
		s.changed.Wait()
	}
	c.writing = true
	defer func() {
		c.writing = false
		s.changed.Broadcast()
	}()
	for n < len(p) {
		switch space := c.net.cfg.Window - s.unread; {
		case c.closed():
			return n, c.fail("write", net.ErrClosed)
		case c.write.passed():
			return n, c.fail("write", os.ErrDeadlineExceeded)
		case s.broken || s.shut:
			return n, c.fail("write", syscall.EPIPE)
		case space > 0:
			part := p[n:min(len(p), n+space)]
			s.send(chunk{data: bytes.Clone(part)})
			n += len(part)
		default:
			c.write.wait(c.net, &s.changed)
		}
	}
	return n, nil
}

// whileOpen calls f under the network's lock, unless c is closed.
func (c *conn) whileOpen(op string, f func()) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if c.closed() {
		return c.fail(op, net.ErrClosed)
	}
	f()
	return nil
}

// CloseWrite is like [net.TCPConn.CloseWrite].
func (c *conn) CloseWrite() error { return c.whileOpen("close", c.shut) }

func (c *conn) shut() {
	if !c.out.shut {
		c.out.shut = true
		c.out.send(chunk{fin: true})
		c.out.changed.Broadcast()
	}
}

// SetLinger is like [net.TCPConn.SetLinger]. After SetLinger(0), Close resets the connection.
func (c *conn) SetLinger(seconds int) error {
	return c.whileOpen("set", func() { c.discards = seconds == 0 })
}

// Close closes c. Written data still arrives. Unread data resets the connection, as in TCP.
func (c *conn) Close() error {
	return c.whileOpen("close", func() {
		c.in.abandoned = true
		c.read.set(time.Time{}, &c.in.changed)
		c.write.set(time.Time{}, &c.out.changed)
		switch {
		case c.out.abandoned:
			c.net.reset(c.in.link)
		case c.discards:
			c.out.discardPending()
			c.out.send(chunk{rst: true})
		case len(c.in.arrived) > 0:
			c.out.send(chunk{rst: true})
		default:
			c.shut()
		}
	})
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetDeadline(t time.Time) error {
	return cmp.Or(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *conn) SetReadDeadline(t time.Time) error {
	return c.whileOpen("set", func() { c.read.set(t, &c.in.changed) })
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	return c.whileOpen("set", func() { c.write.set(t, &c.out.changed) })
}
